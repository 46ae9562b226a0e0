// Writes to an etcd member by etcd's own client: the fastest that it can be asked. All writers
// share one connection, as ours do; with one each, etcd does a third fewer writes.
//
//	etcd-load ADDRESS CLIENTS VALUE_BYTES MILLISECONDS KEYS
//
// prints how many milliseconds each write took. To build it, in an empty folder with this file:
//
//	go mod init load && go mod tidy && go build -o ~/.local/bin/etcd-load .
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3"
)

func number(place int) int {
	value, err := strconv.Atoi(os.Args[place])
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	value, keys := strings.Repeat("x", number(3)), int64(number(5))
	took := make([][]time.Duration, number(2))
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{os.Args[1]}})
	if err != nil {
		log.Fatal(err)
	}
	var writes atomic.Int64
	put := func() time.Duration {
		key, began := fmt.Sprintf("k%d", writes.Add(1)%keys), time.Now()
		if _, err := client.Put(context.Background(), key, value); err != nil {
			log.Fatal(err)
		}
		return time.Since(began)
	}
	put() // connects
	ends := time.Now().Add(time.Duration(number(4)) * time.Millisecond)
	var all sync.WaitGroup
	for place := range took {
		all.Go(func() {
			for time.Now().Before(ends) {
				took[place] = append(took[place], put())
			}
		})
	}
	all.Wait()
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	for _, times := range took {
		for _, each := range times {
			fmt.Fprintln(out, float64(each.Microseconds())/1000)
		}
	}
}
