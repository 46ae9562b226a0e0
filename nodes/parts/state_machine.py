"""The replicated state machine: a key-value store, and what its clients were told.

Deterministic: the same commands in the same order give the same state and the same results on every
replica. Whether a command is a retry, and must not be carried out again, is the protocol's to say.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import islice
from math import inf
from typing import Final

from nodes.parts.sessions import Sessions
from protos import kv_pb2 as kv

KEYS_SHOWN: Final = 8
BYTES_SHOWN: Final = 24
PUT_DONE: Final = kv.CommandResult(put=kv.PutResponse())  # the same for every put

Write = kv.PutRequest | kv.CompareAndSetRequest | kv.AppendRequest | kv.DeleteRequest


@dataclass(slots=True)
class Dump:
    """The state as it was at one moment. To make a message of it takes long when it is large, so it
    is taken in parts, whenever there is time: protobuf merges them into one."""

    values: dict[str, bytes]
    part: kv.StateMachineState  # the next one, with what must be in it

    def take(self, bytes_max: float = inf) -> kv.StateMachineState:
        """The next part, of about this size; the last one leaves no values."""
        part, self.part = self.part, kv.StateMachineState()
        taken, size_bytes = part.values, part.ByteSize()
        while self.values and size_bytes < bytes_max:
            key, value = self.values.popitem()
            taken[key] = value
            size_bytes += len(key) + len(value)
        return part


class KvStateMachine:
    """Values by key, and what the clients were told."""

    def __init__(self, session_limit: int) -> None:
        self.values: dict[str, bytes] = {}  # the key that was written last is at the end
        self.sessions = Sessions(session_limit)

    def open_session(self, session: int) -> kv.CommandResult:
        """Opens a session under a number that was never used before."""
        self.sessions.open(session)
        return kv.CommandResult(open_session=kv.OpenSessionResponse(session=session))

    def get(self, key: str) -> kv.GetResponse:
        """What a key holds now."""
        value = self.values.get(key)
        return kv.GetResponse(found=value is not None, value=value or b"")

    def latest(self) -> dict[str, bytes]:
        """What the keys hold that were written last, for a view: of each value the start."""
        keys = islice(reversed(self.values), KEYS_SHOWN)
        return {key: self.values[key][:BYTES_SHOWN] for key in keys}

    def dump(self) -> Dump:
        """The whole state, for a snapshot."""
        return Dump(dict(self.values), kv.StateMachineState(sessions=self.sessions.dump()))

    def load(self, state: kv.StateMachineState) -> None:
        """Replaces the whole state by what `dump` gave."""
        self.values = {key: state.values[key] for key in sorted(state.values)}
        self.sessions.load(state.sessions)

    def execute(self, request: Write) -> kv.CommandResult:
        """Carries out one write, whether or not it was carried out before."""
        key = request.key
        current = self.values.pop(key, None)
        if isinstance(request, kv.PutRequest):
            self.values[key] = request.value
            return PUT_DONE
        result = kv.CommandResult()
        match request:
            case kv.AppendRequest():
                self.values[key] = (current or b"") + request.suffix
                result.append.length_bytes = len(self.values[key])
            case kv.DeleteRequest():
                result.delete.existed = current is not None
            case kv.CompareAndSetRequest():
                expected = request.expected if request.HasField("expected") else None
                if current is not None:
                    self.values[key] = result.compare_and_set.current = current
                result.compare_and_set.swapped = current == expected
                if current == expected:
                    self.values[key] = request.value
        return result


def write_of(command: kv.Command) -> Write:
    """The write that a command holds; an empty one for a command without."""
    request: Write = getattr(command, command.WhichOneof("operation") or "put")
    return request


def session_expired(command: kv.Command, reason: str) -> kv.CommandResult:
    """Nobody can say whether the command took effect before its session was forgotten."""
    result = kv.CommandResult()
    unknown = getattr(result, command.WhichOneof("operation") or "put").outcome_unknown
    unknown.reason, unknown.session_expired = reason, True
    return result
