"""A node's durable state: one SQLite file that the sqlite3 shell can read.

Every commit is one transaction with one fsync (WAL, synchronous=FULL). Each row carries a checksum
of its whole content, and the file knows how many commits it holds and what the checksums of all
rows add up to: a damaged, missing or old row is a refusal to start, never a silent reset. So is a
file that holds less than was acknowledged (nodes.host.mark). A write-ahead log torn at its tail is
no damage: SQLite drops what was never committed.

A file that is missing although there were commits is a disk that was lost, and the core is told.
Slots that have the shape of a row are rows of tables of their own (nodes.host.tables).

Not thread-safe: use it from one thread at a time.
"""

from __future__ import annotations

import fcntl
import os
import sqlite3
from collections.abc import Iterable
from contextlib import ExitStack, closing
from functools import cache
from itertools import chain, groupby
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from nodes.core import (
    Append,
    Discard,
    DurableEffect,
    NodeId,
    Save,
    Started,
    Truncate,
    saves_of,
)
from nodes.host.checksums import checksum, entry_checksums
from nodes.host.mark import Mark
from nodes.host.recovery import FORMAT, Bound, Recovery, Row, StorageDamaged, damaged
from nodes.host.rpc import MessageTypes
from nodes.host.tables import SLOTS, Tables, table_of

__all__ = ["Storage", "StorageDamaged", "StorageFailed", "moved_bound"]


CHECKPOINT_PAGES = 250  # until the first, the log grows, and a sync takes twice as long
WAL_BYTES_MAX = 8 * 1024 * 1024  # what the log shrinks to after a checkpoint

SWEEP_BYTES = 1024 * 1024
INSERT_ROWS_MAX = 32  # of one statement; SQLite keeps one compiled for each number of rows

EMPTY_LOG: Bound = (1, 1)
_NO_ROW: Row = ("", 0)
_ALWAYS_THERE = frozenset({"", SLOTS})
_LEFTOVERS = (".db-wal", ".db-shm", ".db-journal", ".unsynced", ".new")

# Values may be large, so they come last, and in tables with a rowid: without one, SQLite reads
# whole rows to compare their keys. Logs have no index, which would cost each commit another page.
_SCHEMA = """
CREATE TABLE meta (
    name TEXT PRIMARY KEY, value TEXT NOT NULL, checksum INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TABLE slots (
    name TEXT NOT NULL UNIQUE, type TEXT NOT NULL, checksum INTEGER NOT NULL, value BLOB NOT NULL
);
CREATE TABLE logs (
    log TEXT NOT NULL, position INTEGER NOT NULL, type TEXT NOT NULL, checksum INTEGER NOT NULL,
    value BLOB NOT NULL
);
CREATE TABLE log_starts (
    log TEXT PRIMARY KEY, first_index INTEGER NOT NULL, checksum INTEGER NOT NULL
) WITHOUT ROWID;
"""


class StorageFailed(Exception):
    """The disk did not take a write. One line; the node must stop, for nobody knows what is on
    disk."""


def moved_bound(effect: Append | Truncate | Discard, bound: Bound) -> Bound:
    """Where a log begins and ends after the effect.

    Raises ValueError for what no log can do, a hole or a cut in the wrong place: that is a bug of
    the core.
    """
    first, following = bound
    match effect:
        case Append():
            if effect.first_index != following:
                raise ValueError(
                    f"append at {effect.first_index} to log {effect.log!r}, "
                    f"whose end is {following}"
                )
            return first, following + len(effect.entries)
        case Truncate(log, from_index):
            if not first <= from_index <= following:
                raise ValueError(
                    f"truncate from {from_index} of log {log!r}, which holds "
                    f"{first} to {following - 1}"
                )
            return first, from_index
        case Discard(_, through_index):
            first = max(first, through_index + 1)
            return first, max(first, following)


class Storage:
    """Opens or creates `folder/NODE.db`.

    `mark` is the file that tells how far the node has been; keep it where it survives the folder.

    Raises StorageDamaged when the file is no SQLite file, StorageFailed when it cannot be opened or
    another process has it.
    """

    def __init__(
        self,
        folder: Path,
        *,
        node: NodeId,
        lab: str,
        types: MessageTypes,
        mark: Path | None = None,
    ) -> None:
        self.path = folder / f"{node}.db"
        self.node = node
        self.lab = lab
        self._types = types
        self._bounds: dict[str, Bound] = {}
        self._rows: dict[str, Row] = {}
        self._discarded: dict[str, tuple[int, int]] = {}  # see Recovery
        self._commits = self._total = 0
        self._homes = _ALWAYS_THERE  # tables that slots are in
        self._wiped = False
        self.merged_through = 0  # of a side file; see nodes.host.unsynced
        try:
            with ExitStack() as opened:
                folder.mkdir(mode=0o700, parents=True, exist_ok=True)
                opened.callback(os.close, self._take_lock())
                self._mark = Mark(mark or folder / f"{node}.mark")
                opened.callback(self._mark.close)
                if not self.path.exists():
                    self._create()
                self._database = self._open()
                opened.callback(self._database.close)
                self._tables = Tables(self._database)
                self._opened = opened.pop_all()
        except (OSError, sqlite3.DatabaseError, UnicodeDecodeError) as error:
            if _means_damage(error):
                raise damaged(node, self.path, f"is no intact SQLite file ({error})") from error
            raise StorageFailed(f"{node}: cannot open {self.path}: {error}") from error

    def _take_lock(self) -> int:
        """The kernel lets go of it when the process ends, however it ends."""
        lock = os.open(self.path.with_suffix(".lock"), os.O_RDWR | os.O_CREAT, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            os.close(lock)
            raise StorageFailed(
                f"{self.node}: another process uses {self.path}: end it first"
            ) from error
        return lock

    def _open(self) -> sqlite3.Connection:
        database = sqlite3.connect(self.path, isolation_level=None, check_same_thread=False)
        try:
            database.execute("PRAGMA journal_mode=WAL")
            database.execute("PRAGMA synchronous=FULL")
            database.execute("PRAGMA cell_size_check=ON")
            # On in Debian's SQLite: to drop the log behind a snapshot, zeros were written over it.
            database.execute("PRAGMA secure_delete=OFF")
            database.execute("PRAGMA cache_size=-1024")
            database.execute(f"PRAGMA wal_autocheckpoint={CHECKPOINT_PAGES}")
            database.execute(f"PRAGMA journal_size_limit={WAL_BYTES_MAX}")
        except BaseException:
            database.close()
            raise
        return database

    def _create(self) -> None:
        """A node killed meanwhile leaves no file of that name: one that is there is whole."""
        for suffix in _LEFTOVERS:  # SQLite would replay the log of a file that is gone
            self.path.with_suffix(suffix).unlink(missing_ok=True)
        reached = self._mark.read()
        if reached is None:  # a damaged mark begins anew, with the disk
            self._mark.write(reached := 1)
        meta = {"format": FORMAT, "node": self.node, "lab": self.lab}
        meta |= {"wiped": "no" if reached == 0 else "yes", "merged_through": "0", "tables": ""}
        # Above all that was before, so that an older copy stays one.
        meta["commits"] = f"{reached + 1} 0"
        fresh = self.path.with_suffix(".new")
        fresh.touch(mode=0o600)
        with closing(sqlite3.connect(fresh, isolation_level=None)) as database:
            database.execute("PRAGMA journal_mode=OFF")
            database.execute("PRAGMA synchronous=OFF")
            database.executescript(f"BEGIN; {_SCHEMA}")
            for name, value in meta.items():
                _put_meta(database, name, value)
            database.execute("COMMIT")
        descriptor = os.open(fresh, os.O_RDONLY)
        os.fsync(descriptor)
        os.close(descriptor)
        fresh.rename(self.path)

    unsynced_bytes = 0  # every commit is synced

    def load(self) -> Started:
        """All that was durable. Raises StorageDamaged at the first thing that is not right."""
        found = Recovery(self._database, self.path, node=self.node, lab=self.lab, types=self._types)
        reached = self._mark.read()
        if reached is None:
            raise damaged(self.node, self._mark.path, "is damaged: what else is missing is unknown")
        if found.commits < reached:
            raise damaged(
                self.node,
                self.path,
                f"holds {found.commits} of {reached} commits: the last ones are damaged, or this "
                "is an older copy",
            )
        if found.commits > reached:
            self._mark.write(found.commits)
        self._bounds = {
            name: (log.first_index, log.first_index + len(log.entries))
            for name, log in found.logs.items()
        }
        self._rows, self._total, self._discarded = found.rows, found.total, found.discarded
        self._commits, self._homes = found.commits, _ALWAYS_THERE.union(found.tables)
        self._wiped = found.meta["wiped"] == "yes"
        self.merged_through = int(found.meta["merged_through"])
        return Started(found.slots, found.logs, amnesia=self._wiped)

    # ------------------------------------------------------------------------------------- writing

    def commit(
        self, effects: Iterable[DurableEffect], *, merged_through: int | None = None
    ) -> None:
        """Makes all of them durable, in order, in one transaction with one fsync.

        Raises StorageFailed when the disk does not take it, and ValueError, with nothing written,
        for an order that a log cannot carry out: that is a bug of the core.
        """
        saves: dict[str, Save] = {}
        rows: dict[str, Row] = {}
        bounds, homes = self._bounds.copy(), self._homes
        commits, total = self._commits + 1, self._total
        try:
            self._database.execute("BEGIN IMMEDIATE")
            for effect in effects:
                if isinstance(effect, (Append, Truncate, Discard)):
                    total += self._write_log(effect, bounds)
                else:  # Only the last one of a commit counts.
                    saves |= {save.slot: save for save in saves_of(effect)}
            if self._discarded:
                self._sweep(bounds)
            total += self._write_starts(bounds)
            for slot, save in saves.items():
                table, row_checksum = rows[slot] = self._write_slot(save)
                total += row_checksum - self._rows.get(slot, _NO_ROW)[1]
                if table not in homes:
                    homes |= {table}
                    _put_meta(self._database, "tables", " ".join(sorted(homes - _ALWAYS_THERE)))
            if merged_through is not None:
                _put_meta(self._database, "merged_through", str(merged_through))
            if self._wiped:
                # The core knows by now, and what it made of it is in this transaction.
                _put_meta(self._database, "wiped", "no")
            _put_meta(self._database, "commits", f"{commits} {total}")
            self._database.execute("COMMIT")
            self._mark.write(commits)
        except (sqlite3.Error, OSError) as error:
            raise StorageFailed(
                f"{self.node}: {self.path} did not take a write ({error}); the node stops, "
                "because what is on disk is uncertain until it is read again: make room, "
                f"then lab fault restart {self.node}"
            ) from error
        except BaseException:
            self._database.execute("ROLLBACK")
            self._tables.forget()
            raise
        self._wiped = False
        self._bounds = bounds
        self._commits, self._total, self._homes = commits, total, homes
        for slot, row in rows.items():
            if row is _NO_ROW:
                self._rows.pop(slot, None)
            else:
                self._rows[slot] = row
        if merged_through is not None:
            self.merged_through = merged_through

    def _write_log(self, effect: Append | Truncate | Discard, bounds: dict[str, Bound]) -> int:
        """Returns what it adds to the total, as the next ones do."""
        log, execute = effect.log, self._database.execute
        before = bounds.get(log, EMPTY_LOG)
        first, following = bounds[log] = moved_bound(effect, before)
        if isinstance(effect, Append):
            return self._append(effect)
        # With their number as its limit, a scan ends at the last of the rows.
        if isinstance(effect, Truncate):
            rows = "FROM logs WHERE log=? ORDER BY rowid DESC LIMIT ?"
            last = log, before[1] - following
            total: int = sum(found for (found,) in execute(f"SELECT checksum {rows}", last))
            execute(f"DELETE FROM logs WHERE rowid IN (SELECT rowid {rows})", last)
            return -total
        if not (count := min(first, before[1]) - before[0]):
            return 0
        total, largest_bytes = execute(
            "SELECT sum(checksum), max(size) FROM (SELECT checksum, length(value) AS size "
            "FROM logs WHERE log=? AND position>=? ORDER BY rowid LIMIT ?)",
            (log, before[0], count),
        ).fetchone()
        left, left_bytes = self._discarded.get(log, (0, 0))
        self._discarded[log] = left + count, max(left_bytes, largest_bytes)
        return -int(total)

    def _sweep(self, bounds: dict[str, Bound]) -> None:
        """Deletes some rows that lie before the start of their log, and at least as many as were
        appended. All at once could take so long that the node is taken for dead."""
        for log in tuple(self._discarded):
            left, largest_bytes = self._discarded.pop(log)
            first, following = bounds.get(log, EMPTY_LOG)
            appended = max(0, following - max(first, self._bounds.get(log, EMPTY_LOG)[1]))
            count = min(left, SWEEP_BYTES // max(largest_bytes, 256) + 1 + appended)
            rows = "SELECT rowid FROM logs WHERE log=? AND position<? LIMIT ?"
            self._database.execute(f"DELETE FROM logs WHERE rowid IN ({rows})", (log, first, count))
            if count < left:
                self._discarded[log] = left - count, largest_bytes

    def _append(self, effect: Append) -> int:
        total, first = 0, effect.first_index
        entry_type: Any
        for entry_type, entries in groupby(effect.entries, type):
            values = list(map(entry_type.SerializeToString, entries))
            type_name = entry_type.DESCRIPTOR.full_name
            for begin in range(0, len(values), INSERT_ROWS_MAX):
                portion = values[begin : begin + INSERT_ROWS_MAX]
                checksums = entry_checksums(effect.log, first, type_name, portion)
                # sqlite3 binds a bytearray at once; for bytes, it first looks for an adapter.
                rows = zip(map(bytearray, portion), checksums, strict=True)
                cells = (effect.log, first, type_name, *chain.from_iterable(rows))
                self._database.execute(_insert_entries(len(portion)), cells)
                total, first = total + sum(checksums), first + len(portion)
        return total

    def _write_starts(self, bounds: dict[str, Bound]) -> int:
        total = 0
        for log, (first, _) in bounds.items():
            former = self._bounds.get(log)
            if former is None or former[0] != first:
                row = checksum(log, first)
                self._database.execute(
                    "INSERT OR REPLACE INTO log_starts (log, first_index, checksum) VALUES (?,?,?)",
                    (log, first, row),
                )
                total += row - (checksum(log, former[0]) if former else 0)
        return total

    def _write_slot(self, save: Save) -> Row:
        former, _ = self._rows.get(save.slot, _NO_ROW)
        table = "" if save.removes else table_of(save.slot, save.state)
        if former and former != table:
            self._remove_slot(former, save.slot)
        if not table:
            return _NO_ROW
        return table, self._put_slot(table, save.slot, save.state)

    def _remove_slot(self, table: str, name: str) -> None:
        if table == SLOTS:
            self._database.execute("DELETE FROM slots WHERE name=?", (name,))
        else:
            self._tables.remove(table, name)

    def _put_slot(self, table: str, name: str, state: Message) -> int:
        if table != SLOTS:
            return self._tables.put(table, name, state)
        type_name, value = state.DESCRIPTOR.full_name, state.SerializeToString()
        row = checksum(name, type_name, value)
        self._database.execute(
            "INSERT INTO slots (name, type, value, checksum) VALUES (?,?,?,?) ON CONFLICT (name) "
            "DO UPDATE SET type=excluded.type, value=excluded.value, checksum=excluded.checksum",
            (name, type_name, value, row),
        )
        return row

    def sync(self) -> None:
        """Nothing to do: every commit is synced."""

    def size_bytes(self) -> int:
        """Of the file and its write-ahead log."""
        return _size_bytes(self.path) + _size_bytes(self.path.with_name(self.path.name + "-wal"))

    def close(self) -> None:
        """SQLite folds its write-ahead log into the file."""
        self._opened.close()


@cache
def _insert_entries(count: int) -> str:
    """Takes the log, the first position, the type, and then each value with its checksum."""
    rows = ",".join(f"({row},?,?)" for row in range(count))
    return (
        "INSERT OR FAIL INTO logs (log, position, type, value, checksum) "
        f"SELECT ?, ? + column1, ?, column2, column3 FROM (VALUES {rows})"
    )


def _means_damage(error: Exception) -> bool:
    """SQLite does not understand the file; what else may fail is not the file's fault."""
    if isinstance(error, sqlite3.OperationalError):
        return error.sqlite_errorcode == sqlite3.SQLITE_ERROR
    return not isinstance(error, OSError)  # it may quote, in its message, what is no text


def _put_meta(database: sqlite3.Connection, name: str, value: str) -> None:
    database.execute(
        "INSERT OR REPLACE INTO meta (name, value, checksum) VALUES (?,?,?)",
        (name, value, checksum(name, value)),
    )


def _size_bytes(path: Path) -> int:
    try:
        return os.stat(path).st_size
    except FileNotFoundError:
        return 0
