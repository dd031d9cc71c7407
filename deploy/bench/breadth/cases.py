"""What a case of the benchmark is, and how its answers are checked."""

import math
import time
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

PATIENCE_SECONDS = 300


class Failed(Exception):
    pass


class Cost(NamedTuple):
    """The CPU seconds that Signalbox and its peer took for some units of work, such as rows."""

    units: int
    ours: float
    peer: float = 0


class Case(NamedTuple):
    name: str
    unit: str
    peer: str
    function: Callable[..., Cost]
    arguments: tuple[str, ...]


CASES: list[Case] = []


def case[F: Callable[..., Cost]](name: str, unit: str, peer: str = "", each: Iterable[str] = ()) -> Callable[[F], F]:
    """Registers a function that takes a Lab. With `each`, it also takes one of these strings, which fills {} in the name."""

    def register(function: F) -> F:
        variants: list[tuple[str, ...]] = [(variant,) for variant in each]
        for arguments in variants or [()]:
            CASES.append(Case(name.format(*arguments), unit, peer, function, arguments))
        return function

    return register


def equal(got: object, wanted: object) -> bool:
    """Compares nested sequences. A number may come as text, and floats may have been summed in another order."""
    match got, wanted:
        case list() | tuple(), list() | tuple():
            return len(got) == len(wanted) and all(map(equal, got, wanted))
        case str(), int() | float():
            return equal(float(got), wanted)
        case int() | float(), float():
            return math.isclose(got, wanted, rel_tol=1e-9)
    return got == wanted


def check(got: object, wanted: object) -> None:
    if not equal(got, wanted):
        raise Failed(f"wrong answer: {got!r:.150} instead of {wanted!r:.150}")


def wait_for(what: str, condition: Callable[[], Any]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Failed(f"timed out waiting for {what}")
        time.sleep(0.2)
