"""Reading a node's SQLite file back, and trusting nothing in it that does not add up."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TypeAlias

from google.protobuf.message import DecodeError, Message

from nodes.core import NodeId, StoredLog
from nodes.host.checksums import checksum
from nodes.host.rpc import MessageTypes
from nodes.host.tables import SLOTS, RowMalformed, layout_of, read_rows
from nodes.host.text import printable

FORMAT = "5"
META = ("format", "node", "lab", "wiped", "merged_through", "tables", "commits")
Bound: TypeAlias = tuple[int, int]  # of a log: its first index, and the one of its next entry
Row: TypeAlias = tuple[str, int]  # of a slot: the table it is in, and its checksum


class StorageDamaged(Exception):
    """What the disk holds cannot be trusted. One line: node, file, table, row, and the way out."""


class Recovery:
    """All that the file holds. The constructor raises StorageDamaged at the first thing that is
    not right."""

    def __init__(
        self,
        database: sqlite3.Connection,
        path: Path,
        *,
        node: NodeId,
        lab: str,
        types: MessageTypes,
    ) -> None:
        self._database = database
        self._path = path
        self._node = node
        self._types = types
        try:
            self.meta = self._load_meta()
            self._check_meta(lab)
            self.slots: dict[str, Message] = {}
            self.rows: dict[str, Row] = {}
            self.total = 0  # of the checksums of all rows but those in meta
            self._load_slots()
            self.tables = self.meta["tables"].split()
            for table in self.tables:
                self._load_table(table)
            # Rows before the start of each log, yet to be deleted: their number, the largest size.
            self.discarded: dict[str, tuple[int, int]] = {}
            self.logs: Mapping[str, StoredLog] = dict(self._load_logs())
            self.commits, total = map(int, self.meta["commits"].split())
            if self.total != total:
                raise self._damaged("has lost rows, or has old ones in their place")
        except (sqlite3.DatabaseError, UnicodeDecodeError) as error:  # of a message that quotes it
            raise self._damaged(f"cannot be read ({error})") from error

    def _load_meta(self) -> dict[str, str]:
        meta: dict[str, str] = {}
        for name, value, found in self._database.execute("SELECT name, value, checksum FROM meta"):
            self._check_row("meta", repr(name), found, name, value)
            meta[name] = value
        return meta

    def _check_meta(self, lab: str) -> None:
        for name in META:
            if name not in self.meta:
                raise self._damaged(f"table meta has no row {name!r}")
        found = self.meta["format"]
        if found != FORMAT:
            raise self._damaged(f"has format {found!r}, expected {FORMAT!r}")
        for name, expected in (("node", self._node), ("lab", lab)):
            if self.meta[name] != expected:
                raise self._damaged(f"belongs to {name} {self.meta[name]!r}, not to {expected!r}")

    def _load_slots(self) -> None:
        rows = self._database.execute("SELECT name, type, value, checksum FROM slots")
        for name, type_name, value, found in rows:
            self._check_row(SLOTS, repr(name), found, name, type_name, value)
            self._add(SLOTS, name, self._decode(SLOTS, repr(name), type_name, value), found)
        # A damaged index would send the next Save to the row of another slot.
        query = "SELECT name, rowid FROM slots {} ORDER BY name"
        by_table, by_index = (
            self._database.execute(query.format(how)).fetchall() for how in ("NOT INDEXED", "")
        )
        if by_table != by_index:
            raise self._damaged("has a damaged index of its slots")

    def _load_table(self, table: str) -> None:
        try:
            for key, type_name, cells, found in read_rows(self._database, table):
                row = f"table {table}, row {key!r}"
                if found is None:
                    raise self._damaged(f"{row}: checksum does not match")
                try:
                    message = self._types.empty(type_name)
                    layout = layout_of(type(message))
                    if layout is None:
                        raise RowMalformed(f"{type_name} does not fit columns")
                    layout.fill(message, cells)
                except (LookupError, RowMalformed) as error:
                    raise self._damaged(f"{row}: {error}") from error
                self._add(table, f"{table}/{key}", message, found)
        except RowMalformed as error:
            raise self._damaged(f"table {table} {error}") from error

    def _add(self, table: str, slot: str, message: Message, found: int) -> None:
        self.slots[slot] = message
        self.rows[slot] = (table, found)
        self.total += found

    def _load_logs(self) -> Iterator[tuple[str, StoredLog]]:
        starts = self._database.execute("SELECT log, first_index, checksum FROM log_starts")
        for log, first, found in starts:
            self._check_row("log_starts", repr(log), found, log, first)
            self.total += found
            query = "SELECT count(*), max(length(value)) FROM logs WHERE log=? AND position<?"
            count, largest_bytes = self._database.execute(query, (log, first)).fetchone()
            if count:
                self.discarded[log] = count, largest_bytes or 0
            yield log, StoredLog(first, tuple(self._load_entries(log, first)))

    def _load_entries(self, log: str, first: int) -> Iterator[Message]:
        rows = self._database.execute(
            "SELECT position, type, value, checksum FROM logs WHERE log=? AND position>=? "
            "ORDER BY rowid",
            (log, first),
        )
        for expected, (index, type_name, value, found) in enumerate(rows, first):
            row = f"{log!r}/{index}"
            if index != expected:
                raise self._damaged(f"log {log!r} has a gap before entry {index}")
            self._check_row("logs", row, found, log, index, type_name, value)
            self.total += found
            yield self._decode("logs", row, type_name, value)

    def _check_row(self, table: str, row: str, found: object, *columns: str | int | bytes) -> None:
        if not isinstance(found, int) or found != checksum(*columns):
            raise self._damaged(f"table {table}, row {row}: checksum does not match")

    def _decode(self, table: str, row: str, type_name: str, value: bytes) -> Message:
        try:
            return self._types.decode(type_name, value)
        except (LookupError, DecodeError, TypeError) as error:
            raise self._damaged(f"table {table}, row {row}: {error}") from error

    def _damaged(self, what: str) -> StorageDamaged:
        return damaged(self._node, self._path, what)


def damaged(node: NodeId, path: Path, what: str) -> StorageDamaged:
    """The one line of it."""
    return StorageDamaged(
        printable(f"{node}: {path} {what}; to start over with an empty disk: ")
        + f"lab fault wipe {node}"
    )
