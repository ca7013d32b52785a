#!/usr/bin/env python3
"""The twin test's verdicts on made-up plays: it finds faults, bears with luck, and excuses only what known.py names."""
import random

from findings import Comparison, compare, suspects
from journal import Journal
from story import ALL, Client, Command, Story, Trouble

from harness.verdict import run_cases

WRITER = (Client("at2", (2,), 5, ("put",)),)
SECONDS = 60
RUNS = 100


def failed_runs(our_risk, their_risk):
    """With these risks, a server has a bad round."""
    def fails(rng):
        ours, theirs, undecided, certain = [], [], True, False
        while undecided and not certain:
            ours += [rng.random() < our_risk for _ in range(4)]
            theirs += [rng.random() < their_risk for _ in range(4)]
            certain, undecided = suspects([Comparison("", ours, theirs, sum(theirs))])
        return bool(certain)

    return sum(fails(random.Random(seed)) for seed in range(RUNS))


def faults_are_found_and_luck_is_not():
    assert failed_runs(1, 0) == RUNS
    assert failed_runs(0.5, 0) >= 0.85 * RUNS
    assert failed_runs(0.5, 0.5) == failed_runs(0.1, 0.1) == 0


def journal(story, failing=(), answers=()):
    """The client fails in these seconds, and the commands get these errors."""
    calls = [("at2 " + story.clients[0].kinds[0], second, "request timed out" * (second in failing))
             for second in range(SECONDS)]
    calls += [(name + " " + c.kind, c.at, error) for (name, c), error in zip(story.operators.items(), answers, strict=True)]
    return Journal("ended\t%d\n" % SECONDS + "".join("call\t%s\t%f\t%f\t%s\n" % (row, at, at, error)
                                                     for row, at, error in calls))


def worse(story, ours, theirs):
    return {c.name.split(", ")[1] for c in compare(story, [(ours, theirs)]) if c.is_worse}


def a_bad_trouble_hides_no_later_failure():
    story = Story(3, (Trouble("dead", (0, 1), 0, 20),), WRITER)
    assert worse(story, journal(story, [45]), journal(story, range(20))) == {"unrecovered"}


def a_removal_excuses_only_the_time_after_it():
    story = Story(3, (), WRITER, (Command("remove", ALL, 10, target=2), Command("remove", ALL, 10, target=1)))
    after, served = range(10, SECONDS), journal(story, [], ["timeout", "timeout"])
    assert not worse(story, journal(story, after, ["", ""]), served)
    assert worse(story, journal(story, after, ["timeout", ""]), served)
    assert worse(story, journal(story, range(5, SECONDS), ["", ""]), journal(story, after, ["", ""])) == {"failures", "pause"}


def a_removal_by_etcd_alone_ends_the_comparison():
    story = Story(3, (), WRITER, (Command("remove", ALL, 10, target=2),))
    removed = journal(story, range(10, SECONDS), [""])
    assert "pause" not in worse(story, journal(story, range(20, 30), ["timeout"]), removed)
    assert "pause" in worse(story, journal(story, range(2, 8), ["timeout"]), removed)


def a_stop_excuses_one_second():
    story = Story(3, (Trouble("dead", (0,), 1, 20), Trouble("stopped", (1,), 5, 10)), WRITER)
    theirs = journal(story, range(7, 15))
    assert not worse(story, journal(story, range(5, 15)), theirs)
    assert worse(story, journal(story, range(5, 18)), theirs) == {"pause"}


def only_a_stop_that_costs_the_quorum_is_excused():
    def is_excused(stopped):
        story = Story(3, (Trouble("stopped", stopped, 5, 10),), WRITER)
        return not worse(story, journal(story, [5]), journal(story))

    assert is_excused((0, 1)) and not is_excused((0,))


def only_a_congested_leader_excuses_a_renewal():
    def is_excused(narrow, kind, second):
        story = Story(3, (Trouble("narrow-links", narrow, 5, 10),), (Client("at2", (2,), 5, (kind,)),))
        return "failures" not in worse(story, journal(story, [second]), journal(story))

    assert is_excused((0,), "renew", 10)
    assert not any((is_excused((1,), "renew", 10), is_excused((0,), "put", 10), is_excused((0,), "renew", 16)))


def only_a_needed_full_disk_excuses_a_new_voter():
    def is_excused(size, failing):
        story = Story(size, (Trouble("full-disk", (1,), 1, 10),), WRITER, (Command("add-voter", ALL, 3),))
        return not worse(story, journal(story, failing, [""]), journal(story, [], ["unhealthy cluster"]))

    assert is_excused(3, range(3, 12))
    assert not any((is_excused(5, range(3, 12)), is_excused(3, [2]), is_excused(3, [20])))


def only_a_risk_excuses_a_refusal():
    def is_excused(size, frozen, *changes):
        story = Story(size, (Trouble("frozen", frozen, 1, 5),), WRITER,
                      tuple(Command(kind, ALL, 2, target) for kind, target in changes))
        done = [""] * len(changes)
        return not worse(story, journal(story, [], ["unhealthy cluster", *done[1:]]), journal(story, [], done))

    add = "add-voter", 0
    assert is_excused(3, (1,), add) and not is_excused(5, (1,), add)
    assert is_excused(3, (1,), ("remove", 0)) and not is_excused(3, (1,), ("remove", 1))
    assert is_excused(3, (), add, add, add) and not is_excused(3, (), add, add)
    assert not is_excused(3, (), add, ("add-learner", 0))


def only_a_long_freeze_excuses_a_refused_learner():
    def is_excused(kind, seconds, asked, ended):
        def play(error):
            return Journal("ended\t60\ncall\tat2 put\t1\t1\t\ncall\toperator0 add-learner\t3\t%d\t%s\n" % (ended, error))

        story = Story(3, (Trouble(kind, (0,), 2, seconds),), WRITER, (Command("add-learner", asked, 3),))
        return "failures" not in worse(story, play("unhealthy cluster"), play(""))

    assert is_excused("frozen", 9, ALL, 12)
    assert not any((is_excused("frozen", 3, ALL, 12), is_excused("frozen", 9, (1,), 12), is_excused("frozen", 9, ALL, 4),
                    is_excused("dead", 9, ALL, 12)))


def a_refusal_by_etcd_is_a_failure():
    story = Story(3, (Trouble("dead", (0, 1), 1, 5),), WRITER, (Command("add-voter", ALL, 2),))
    assert not worse(story, journal(story, [], ["timeout"]), journal(story, [], ["unhealthy cluster"]))


def needless_elections_and_a_late_release_are_found():
    def play(elections, released):
        return Journal("ended\t60\ncall\tat2 put\t1\t1\t\nelections\t%d\n%s" % (elections, released))

    story = Story(3, (Trouble("cut-link", (0, 1), 1, 50),), WRITER, victim_ttl=10, transfers=1)
    theirs = play(0, "released\t10")
    assert not worse(story, play(1, "released\t21"), theirs)
    assert worse(story, play(2, ""), theirs) == {"elections", "release"}


if __name__ == "__main__":
    run_cases([faults_are_found_and_luck_is_not, a_bad_trouble_hides_no_later_failure, a_refusal_by_etcd_is_a_failure,
               a_removal_excuses_only_the_time_after_it, a_removal_by_etcd_alone_ends_the_comparison,
               a_stop_excuses_one_second, only_a_stop_that_costs_the_quorum_is_excused, only_a_risk_excuses_a_refusal,
               only_a_congested_leader_excuses_a_renewal, only_a_needed_full_disk_excuses_a_new_voter,
               only_a_long_freeze_excuses_a_refused_learner, needless_elections_and_a_late_release_are_found])
