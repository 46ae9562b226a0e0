"""By which a row that is damaged is noticed."""

from __future__ import annotations

from functools import lru_cache
from zlib import crc32


def checksum(*columns: str | int | bytes) -> int:
    """CRC-32 of a row's content."""
    return crc32(b"".join(map(summed, columns)))


def entry_checksums(log: str, first: int, type_name: str, values: list[bytes]) -> list[int]:
    """`checksum(log, position, type_name, value)` of each of these consecutive entries."""
    form = _entry_form(log, type_name)
    return [
        crc32(value, crc32(form % (len(str(position)), position, len(value))))
        for position, value in enumerate(values, first)
    ]


@lru_cache
def _entry_form(log: str, type_name: str) -> bytes:
    before, after = (summed(text).replace(b"%", b"%%") for text in (log, type_name))
    return before + b"%d:%d" + after + b"%d bytes:"


def summed(column: str | int | bytes) -> bytes:
    """What a column adds to the checksum. Its length is part of it, so that no two rows look alike;
    and so is whether it is text, which takes one bit in SQLite: a slot of another name is a lost
    one."""
    if isinstance(column, bytes):
        return b"%d bytes:%b" % (len(column), column)
    raw = str(column).encode()
    return b"%d:%b" % (len(raw), raw)
