#!/usr/bin/env python3
"""The schedule of the release tier keeps its limits on all small sets of rows, and on large random ones."""
import itertools
import random
import sys
from collections import namedtuple
from pathlib import Path

from harness.verdict import run_cases

sys.path.append(str(Path(__file__).resolve().parents[3] / "scripts/testing"))
from schedule import Machine, Measured, busy_s, deal, demand_of, length_s, starts_of

GIB = 1 << 30
TWO = Machine(2, 24 * GIB)
# Each with the sum of loads and the number of rows that it may hold.
MACHINES = {Machine(1, 8 * GIB): (70, 2), TWO: (140, 5), Machine(2, 4 * GIB): (140, 2), Machine(4, 20 * GIB): (280, 6)}

Row = namedtuple("Row", "seconds percent room")  # percent is None if the row is not measured
PERCENTS = [None, 0, 10, 11, 70, 100, 190]
ROOMS = ["", "share", "processor", "alone"]


def demand(row):
    measured = None if row.percent is None else Measured(row.seconds, row.seconds * row.percent / 100)
    return demand_of(measured, 9999 if measured else row.seconds, row.room in ("", "share"), {"room-" + row.room})


def play(rows, machine):
    """(start, row), in the order of the starts."""
    demands = [demand(row) for row in rows]
    index_of = {id(it): index for index, it in enumerate(demands)}
    starts = [(start, index_of[id(it)]) for start, it in starts_of(demands, machine)]
    assert sorted(index for _, index in starts) == list(range(len(rows))), rows
    return [(start, rows[index]) for start, index in starts]


def weight(row):
    return 70 if row.percent is None else max(row.percent, {"share": 70, "processor": 100}.get(row.room, 0))


def is_allowed(rows, machine):
    if len(rows) == 1:
        return True
    for row, other in itertools.permutations(rows, 2):
        if row.room == "alone" or row.room == "processor" and (row.percent is None or row.percent > 100 or weight(other) > 10):
            return False
    load_max, rows_max = MACHINES[machine]
    return len(rows) <= rows_max and sum(map(weight, rows)) <= load_max


def check(rows, machine):
    """At each moment the limits hold, and no waiting row would fit. So the machine is never empty while one waits."""
    starts = play(rows, machine)
    for now in {0} | {start + row.seconds for start, row in starts} | {start for start, _ in starts}:
        running = [row for start, row in starts if start <= now < start + row.seconds]
        assert is_allowed(running, machine), (machine, now, running)
        assert not any(is_allowed([*running, row], machine) for start, row in starts if start > now), (machine, now, starts)


def random_rows(rng, percents):
    return [Row(100 * rng.randint(1, 27), rng.choice(percents), rng.choices(ROOMS, [14, 3, 1, 2])[0]) for _ in range(rng.randint(1, 60))]


def all_small_sets_keep_the_limits():
    for kinds in itertools.combinations_with_replacement(itertools.product(PERCENTS, ROOMS), 3):
        for machine in MACHINES:
            check([Row(seconds, *kind) for seconds, kind in zip((200, 100, 300), kinds)], machine)


def large_sets_keep_the_limits():
    for seed in range(25):
        for machine in MACHINES:
            check(random_rows(random.Random(seed), PERCENTS + [2, 5, 25, 25]), machine)


def unmeasured_rows_run_one_for_each_processor():
    """The longest timeouts first, and the lone rows last."""
    for seed, machine in itertools.product(range(25), MACHINES):
        rows = random_rows(random.Random(seed), [None])
        free_at, expected = [0] * machine.processors, []
        for row in sorted(rows, key=lambda row: (row.room in ("processor", "alone"), -row.seconds)):
            is_lone = row.room in ("processor", "alone")
            start = max(free_at) if is_lone else min(free_at)
            expected.append((start, row))
            free_at = [start + row.seconds] * len(free_at) if is_lone else [*sorted(free_at)[1:], start + row.seconds]
        assert play(rows, machine) == expected, (seed, machine)


def waiting_rows_cost_little_time():
    def length(rows):
        return length_s([demand(row) for row in rows], TWO)

    assert length([Row(100, 25, "")] * 20) == 400
    assert length([Row(100, 25, "share")] * 20) == 1000
    assert length([Row(100, 10, "")] * 12 + [Row(100, 50, "processor")] * 3) == 300
    assert length([Row(100, 10, "")] * 12 + [Row(100, 50, "alone")] * 3) == 600
    assert length([Row(100, 70, "")] * 4 + [Row(400, 70, "")]) == 400


def the_parts_differ_by_at_most_one_row():
    for seed, count in itertools.product(range(25), (1, 5, 12, 70)):
        costs = {str(number): busy_s(demand(row)) for number, row in enumerate(random_rows(random.Random(seed), PERCENTS))}
        parts = deal(costs, count)
        assert sorted(name for part in parts for name in part) == sorted(costs)
        assert parts == deal(dict(reversed(costs.items())), count)
        sums = [sum(costs[name] for name in part) for part in parts]
        assert all(total - min(costs[name] for name in part) <= min(sums) + 1e-6 for total, part in zip(sums, parts) if part)


run_cases([all_small_sets_keep_the_limits, large_sets_keep_the_limits, unmeasured_rows_run_one_for_each_processor,
           waiting_rows_cost_little_time, the_parts_differ_by_at_most_one_row])
