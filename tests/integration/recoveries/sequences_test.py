"""Plays the manual's recoveries (steps.py, rescues.py) one after another, and checks each against a ledger (audit.py).

    sequences_test.py ETCD DISK_FAULT STEP[:HOST[:OPTION]...]...
    sequences_test.py ETCD DISK_FAULT --pairs K/N      that part of a tour through all ordered pairs of steps
    sequences_test.py ETCD DISK_FAULT --seed N         ten random steps

HOST, from 1 to 3, is the victim or the survivor. The options:

    far          the step goes back to before the previous step, and not to just before itself
    interrupted  see Scene
    day          a day passes before the step
    restarts     a member and the archiver restart before it

Each play prints its words, which repeat it except for the timing."""
import argparse
import os
import random
import traceback

from harness.archives import DAY_NS
from harness.verdict import fail, leave

from audit import AlternationError, Ledger
from bystander import Bystander
from contents import contents_of
from deployment import Deployment
from rescuer import Rescuer
from rescues import RESCUES
from steps import REUSE_REVISIONS, STEPS, Scene

CHANCES = {"far": 0.5, "interrupted": 0.3, "day": 0.2, "restarts": 0.15}
PAIRS_IN_A_PLAY, STEPS_OF_A_SEED = 5, 10
DAYS_MAX = 5  # so that every moment stays within the retention
USERS_OF_AN_ARCHIVER = 6  # the base for one more waits ten minutes


def cast(names, rng):
    return [":".join([name, rng.choice("1123"), *(option for option, chance in CHANCES.items() if rng.random() < chance)])
            for name in names]


def plays_of_tour(part, parts):
    names, tour = list(STEPS), []
    for at, first in enumerate(names):
        tour += [first, *(name for second in names[at + 1:] for name in (first, second))]
    tour.append(tour[0])
    assert len(set(zip(tour, tour[1:]))) == len(names) ** 2
    starts = range(0, len(tour) - 1, PAIRS_IN_A_PLAY)[part - 1::parts]
    return [cast(tour[at:at + PAIRS_IN_A_PLAY + 1], random.Random(at)) for at in starts]


def add_user(site, ledger):
    """Users reach the archive only with a base. The next base may be an older one, for new voters."""
    def has_base():
        assert len(site.archiver.log_lines("took a base")) > bases, "no base follows a new user"
        ledger.snapshot_of_archive("--time=" + ledger.now(), "--old-users")
        assert name in contents_of(site.archive.output).users, "no base holds a new user"
    if site.archivers_users == USERS_OF_AN_ARCHIVER:
        return
    site.archivers_users += 1
    name, bases = "user%d" % next(site.numbers), len(site.archiver.log_lines("took a base"))
    site.members[0].call("auth/user/add", name=name, password="pw")
    site.acknowledged.users.add(name)
    site.until(has_base)


def play_step(site, ledger, word):
    name, number, *options = (word if ":" in word else word + ":1").split(":")
    rng, host = random.Random(word), site.members[int(number) - 1]
    add_user(site, ledger)
    if "day" in options and site.clock.shift_ns < DAYS_MAX * DAY_NS:
        site.archiver.set_clock(site.faults, site.clock.shift_ns + DAY_NS)
    if "restarts" in options:
        host.halt(crashes=True)
        host.start().wait_ready()
        site.restart_archiver()
    leader = rng.choice(site.members)
    site.until(lambda: site.run("etcdctl", "move-leader", leader.name))
    ledger.keep_moment()
    replaced = len(ledger.replaced)
    moment = ledger.moments[-3:][0 if "far" in options else -2]
    bystander = Bystander(site)
    site.start_writer()
    (STEPS | RESCUES)[name](Scene(site, ledger, rng, host, moment, "far" in options, "interrupted" in options))
    for member in site.members:
        member.wait_ready()
    site.stop_writer()
    if name in REUSE_REVISIONS:
        ledger.has_reused_revisions = True
    else:
        bystander.check()
        Rescuer(site).expect_health(may_be_behind=ledger.has_reused_revisions)
    ledger.check(went_back=len(ledger.replaced) > replaced)


def play(etcd, disk_fault, words):
    """Returns the words that need another play."""
    print("playing", *words, flush=True)
    with Deployment(etcd, disk_fault) as site:
        ledger, played = Ledger(site), []
        try:
            ledger.check()
            for word in words:
                played.append(word)
                play_step(site, ledger, word)
            ledger.check_loss_turns_red()
        except AlternationError:
            return words[len(played) - 1:]
        except (AssertionError, OSError):
            fail("after %s\n%s%s\n== the archiver\n%s" % (
                " ".join(played), traceback.format_exc(), site.log_tails(), site.archiver.log_text()[-3000:]))
    return []


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("etcd", type=os.path.abspath)
    parser.add_argument("disk_fault", type=os.path.abspath)
    parser.add_argument("words", nargs="*")
    parser.add_argument("--pairs")
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    rng = random.Random(args.seed)
    if args.pairs:
        plays = plays_of_tour(*map(int, args.pairs.split("/")))
    else:
        plays = [args.words or cast(rng.choices([*STEPS, *RESCUES], k=STEPS_OF_A_SEED), rng)]
    while plays:
        if rest := play(args.etcd, args.disk_fault, plays.pop(0)):
            plays.append(rest)


if __name__ == "__main__":
    leave(main())
