#!/usr/bin/env python3
"""The judgement of plays, on made-up journals."""
import json

from outcome import Call, Outcome, worse_rows, wrong_answers
from plan import Greedy, Plan, generate, plan_of

from harness.verdict import run_cases

PLAN = Plan((Greedy("put", 8000), Greedy("put", 8000, repeats=False), Greedy("nested", 50_000)))
TIMED_OUT, REFUSED = "context deadline exceeded", "etcdserver: too many requests"


def play_with(*calls, seconds=1):
    journal = "".join("%s\t\t0\t%s\t%s\n" % (row, seconds, error) for row, error in calls)
    return Outcome(PLAN, json.dumps({"journal": journal}))


def a_printed_plan_is_the_same_plan():
    for seed in range(500):
        assert plan_of(str(generate(seed))) == generate(seed)


def false_answers_are_found():
    def is_wrong(row, error, version):
        key = "" if row == "greedy2" else "/key"
        return any(wrong_answers(PLAN, [Call(row, key, 0, 1, error)], {"/key": version} if version else {}))

    assert not any(is_wrong("put", error, version) for error, version in (("", 1), (TIMED_OUT, 0), (TIMED_OUT, 1), (REFUSED, 0)))
    assert all(is_wrong("greedy0", error, version) for error, version in (("", 0), ("", 2), (TIMED_OUT, 2), (REFUSED, 1)))
    assert is_wrong("greedy2", "", 0) and not is_wrong("greedy2", "too many operations", 0)


def of_greedy_calls_only_a_bursts_errors_count():
    play = play_with(("put", TIMED_OUT), ("get", ""), ("greedy0", REFUSED), ("greedy1", TIMED_OUT), ("greedy1", "cancelled"),
                     ("greedy1", REFUSED), ("greedy1", "revision of auth store is old"), ("greedy2", "too many operations"))
    assert play.failures == {"put": 1, "greedy1 timed out": 2, "greedy1 refused": 1, "greedy1 failed": 1}


def a_failure_counts_if_it_repeats_and_the_reference_is_spared():
    def is_worse(ours, theirs):
        return bool(worse_rows(*([play_with(*[("put", TIMED_OUT)] * count) for count in counts] for counts in (ours, theirs))))

    assert is_worse([1, 1, 1], [0, 0, 0]) and is_worse([14, 12, 14], [2, 0, 5])
    assert not is_worse([14, 0], [0]) and not is_worse([14, 14], [0, 7])
    assert worse_rows([play_with(("put", TIMED_OUT))], [play_with(("put", ""), seconds=2)])
    assert not worse_rows([play_with(("put", TIMED_OUT))], [play_with(("put", ""), seconds=4)])


if __name__ == "__main__":
    run_cases([a_printed_plan_is_the_same_plan, false_answers_are_found, of_greedy_calls_only_a_bursts_errors_count,
               a_failure_counts_if_it_repeats_and_the_reference_is_spared])
