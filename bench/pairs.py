"""Compares programs in pairs. A shared machine changes its speed within seconds, so only figures that were measured
right after each other are divided. The result is the median of those ratios."""
import contextlib
import inspect
import os
import random
import statistics
import sys
from collections.abc import Iterator
from typing import NamedTuple

from measure import Bench, Figures, Group, Turns, wait_for_disk

from harness import foreign


class Side(NamedTuple):
    binary: str
    fronts: str  # empty: what a member chooses


def has_short_turns(group: Group) -> bool:
    return inspect.isgeneratorfunction(group)


def turns_of(group: Group, binary: str, bench: Bench, quick: bool) -> Turns:
    """A group without short turns runs whole in each round, on new members."""
    for _ in range(1 if has_short_turns(group) else bench.rounds):
        wait_for_disk()
        figures = group(binary, bench, quick)
        yield from [figures] if isinstance(figures, dict) else figures


def take_turns(group: Group, sides: dict[str, Side], bench: Bench, quick: bool,
               failures: list[str]) -> Iterator[dict[str, Figures]]:
    """Gives the figures of all sides for each turn. A side that has failed has none from then on.
    The order changes, because a program may still be writing in the turn after its own."""
    order = random.Random(1)
    with contextlib.ExitStack() as stack:
        running = {name: stack.enter_context(contextlib.closing(turns_of(group, side.binary, bench, quick)))
                   for name, side in sides.items()}
        while running:
            turn: dict[str, Figures] = {name: {} for name in sides}
            for name in order.sample(list(running), len(running)):
                os.environ["CORACLE_FRONTS"] = sides[name].fronts
                try:
                    turn[name] = next(running[name])
                except StopIteration:
                    del running[name]
                except (AssertionError, foreign.Unavailable) as e:
                    failures.append("%s: %s" % (name, e))
                    print("\n  failed: %s" % e, file=sys.stderr)
            if any(turn.values()):
                yield turn


def ratios(key: str, ours: list[Figures], other: list[Figures]) -> list[float]:
    return [a[key] / b[key] for a, b in zip(ours, other, strict=False) if key in a and b.get(key)]


def spread(values: list[float]) -> str:
    """The quartiles; of fewer than eight values, their whole range."""
    bounds = statistics.quantiles(values, method="inclusive") if len(values) >= 8 else sorted(values)
    return "%.3g to %.3g" % (bounds[0], bounds[-1]) if len(values) > 1 else ""
