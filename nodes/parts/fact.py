"""Values that do not change."""

from __future__ import annotations

from dataclasses import dataclass, fields
from operator import attrgetter
from typing import Any, TypeVar, dataclass_transform

_Fact = TypeVar("_Fact")


@dataclass_transform(frozen_default=True)
def fact(cls: type[_Fact]) -> type[_Fact]:
    """A dataclass that the type checker keeps frozen: what Python itself freezes takes twice as
    long to make, and a simulation makes millions. Equality and repr are not compiled for each
    class, which every node and every command would pay for as it starts."""
    made: Any = dataclass(slots=True, unsafe_hash=True, eq=False, repr=False)(cls)
    compared = [field.name for field in fields(made) if field.compare]
    values = attrgetter(*compared or ["__class__.__name__"])

    def equals(self: object, other: object) -> Any:
        return values(self) == values(other) if type(self) is type(other) else NotImplemented

    methods = {"__eq__": equals, "__repr__": _shown}
    for name, method in methods.items():
        if vars(cls).get(name) is None:
            setattr(made, name, method)
    return made  # type: ignore[no-any-return]  # the same class, with slots


def _shown(self: Any) -> str:
    shown = (f"{field.name}={getattr(self, field.name)!r}" for field in fields(self) if field.repr)
    return f"{type(self).__qualname__}({', '.join(shown)})"
