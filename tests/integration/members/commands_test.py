#!/usr/bin/env python3
"""etcdctl member add --promote and member replace, and names in place of IDs.

Arguments: etcd, etcdctl, etcdutl; names of parts (default: those of the ordinary run), or `all`."""
import json
import os
import shutil
import signal
import sys

from harness import foreign
from harness.certificates import make_certificates
from harness.client import wait_leader, wait_same
from harness.cluster import Cluster, Member
from harness.load import Load
from harness.membership import Joiner, Seeded, add, add_learner, ctl, enable_users, ids, new_member, wait_voter
from harness.programs import Live, etcdctl
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, ETCDCTL, ETCDUTL, *NAMES = sys.argv[1:]
PATIENT = ["--dial-timeout=3s", "--command-timeout=30s"]
STARTS = "to start and to get the data"


def ask(members, *words, status=0):
    return etcdctl(ETCDCTL, ",".join(m.client for m in members), *PATIENT, *words, status=status)


def refused(members, text, *words):
    """A starved member may seem dead, which changes the reason; but the command must never change anything."""
    before = ids(members[0]).keys()

    def gives_the_reason():
        done = ask(members, *words, "--wait-timeout=1ms", status=None)
        assert done.returncode and ids(members[0]).keys() == before, done
        return text in done.stderr
    wait_for(gives_the_reason, "%s is refused with %r" % (words, text))


def begin(endpoints, words, until):
    """Runs the command until it says `until`, again if its checks have taken a starved member for dead."""
    def attempt():
        command = Live(ETCDCTL, endpoints, PATIENT + words)
        wait_for(lambda: until in command.errors() or command.process.poll() is not None, command.errors)
        if command.process.poll() is None:
            return command
        _, _, errors = command.end()
        assert "are well" in errors or "runs, so there is nothing" in errors or "deadline" in errors, errors
    return wait_for(attempt, "%s says %r" % (words, until))


def finish(command):
    code, out, errors = command.end()
    assert code == 0, (out, errors)
    return out


def lose(cluster, member, kind=Seeded):
    """Returns the successor, on the same ports."""
    member.kill()
    shutil.rmtree(member.dir)
    ports = [int(text.rsplit(":", 1)[1]) for text in (member.client, member.peer_url)]
    successor = kind(cluster, member.name, ETCD, *ports)
    successor.seeds = [m for m in cluster.members if m is not member]
    cluster.members[cluster.members.index(member)] = successor
    return successor


def names():
    """db1 is a number too."""
    with Cluster(ETCD) as cluster:
        first = cluster.members[0]
        member = add_learner(cluster, "db1", ETCD, "--learner-role=wait").start()
        member.wait_healthy()
        wait_for(lambda: ids(first)[member.peer_url][1], "it has started")
        member_id = ids(first)[member.peer_url][0]
        assert member_id in ask([first], "member", "update", "db1", "--peer-urls", member.peer_url).stdout
        wait_for(lambda: "promoted" in ask([first], "member", "promote", "db1", status=None).stdout, "a promotion")
        wait_for(lambda: member_id in ask(cluster.members, "move-leader", "db1", status=None).stdout, "db1 leads")
        assert "No member has that name" in ask([first], "member", "remove", "db1x", status=128).stderr
        assert "member not found" in ask([first], "member", "remove", "db2", status=1).stderr

        unstarted = new_member(cluster, "unstarted", ETCD)
        add(cluster, first, unstarted, "--learner")
        ask([first], "member", "remove", unstarted.peer_url)

        member.stop()
        member.flags = ["--name=m0"]
        member.start()
        wait_for(lambda: ids(first)[member.peer_url][1] == "m0", "two members have one name")
        assert "are both named m0" in ask([first], "member", "remove", "m0", status=128).stderr


def add_and_promote(base=ETCD):
    """The new member has only etcd's settings, so the command must promote it."""
    with Cluster(base) as cluster:
        first = cluster.members[0]
        member = new_member(cluster, "new", base)
        cluster.members.append(member)
        words = ["member", "add", "new", "--peer-urls", member.peer_url, "--promote"]
        refused([first], "is named m0 already", "member", "add", "m0", "--peer-urls", member.peer_url, "--promote")
        done = ask([first], *words, "--wait-timeout=1s", status=1)
        assert "run the command again" in done.stderr
        command = begin(first.client, words, STARTS)
        assert cluster.initial_cluster().split(",")[1] in done.stdout + command.text()
        member.start()
        assert "promoted in cluster" in finish(command)
        assert not ids(first)[member.peer_url][2]
        listed = json.loads(ask([first], *words, "-w", "json").stdout)
        assert sorted(m["name"] for m in listed["members"]) == ["m0", "new"]


def replace_interrupted(base=ETCD):
    """The command dies in each state that the list of members can show."""
    with Cluster(base, 3) as cluster:
        old = wait_leader(cluster.members)
        others = [m for m in cluster.members if m is not old]
        old_id = ids(others[0])[old.peer_url][0]
        load = Load(others, threads=1, pause_s=0.1).start()
        words = ["member", "replace", old.name]
        successor = lose(cluster, old, Joiner)

        command = begin(cluster.endpoints(), words, "Replacing")
        command.end(signal.SIGKILL)
        assert "go on with: member replace %s --peer-urls %s" % (old.name, old.peer_url) in command.errors()
        begin(cluster.endpoints(), words + ["--peer-urls", old.peer_url], STARTS).end(signal.SIGINT)
        new_id = wait_for(lambda: ids(others[0]).get(old.peer_url, [old_id])[0].replace(old_id, ""), "a successor")

        command = begin(cluster.endpoints(), words, STARTS)
        successor.start()
        wait_for(lambda: "kept up with the leader" in command.errors(), command.errors)
        command.end(signal.SIGKILL)
        if ids(others[0])[old.peer_url][2]:
            assert "promoted in cluster" in ask(cluster.members, *words).stdout
        wait_voter(successor)
        assert ids(successor)[old.peer_url] == (new_id, old.name, False)
        load.finish(successor)
        wait_same(cluster.members)


def replace_after_removal():
    """Between the removal and the addition, nothing in the cluster knows the URLs."""
    with Cluster(ETCD, 3) as cluster:
        first, _, old = cluster.members
        old_id = ids(first)[old.peer_url][0]
        successor = lose(cluster, old)
        wait_for(lambda: ctl(first, "member", "remove", old_id) and old.peer_url not in ids(first), "the removal")
        refused([first], "go on with --peer-urls", "member", "replace", "m2")
        refused([first], "go on with its name", "member", "replace", old_id.zfill(16))
        command = begin(first.client, ["member", "replace", "m2", "--peer-urls", old.peer_url], STARTS)
        successor.start()
        finish(command)


def replace_refused():
    with Cluster(ETCD, 3) as cluster:
        first, second, third = cluster.members
        refused([first], "m2 runs", "member", "replace", "m2")
        refused([first], "no member is named m3", "member", "replace", "m3")
        refused([first], "is the peer URL of m1", "member", "replace", "m2", "--force", "--peer-urls", second.peer_url)
        refused([first], "is m1, and not m3", "member", "replace", "m3", "--peer-urls", second.peer_url)

        second.kill()
        refused([first], "2 voters are needed and 1 are well (m1: ", "member", "replace", "m2", "--force")

        second.start().wait_healthy()
        add_learner(cluster, "learner", ETCD)
        third.kill()
        refused([first], "would take no learner", "member", "replace", "m2", "--force")


def replace_forced():
    """A leader that runs, in a cluster of two, moves to other URLs."""
    with Cluster(ETCD, 2) as cluster:
        old = wait_leader(cluster.members).may_exit(0)
        successor = new_member(cluster, old.name, ETCD, Seeded)
        successor.dir += ".new"
        command = begin(cluster.endpoints(), ["member", "replace", old.name, "--force", "--peer-urls", successor.peer_url],
                        STARTS)
        old.wait_exit(0)
        cluster.members.remove(old)
        cluster.members.append(successor.start())
        finish(command)
        wait_same(cluster.members)


def replace_a_replica(base=ETCD):
    """Run again, the command finds a learner that runs. A leader that runs etcd would promote it."""
    with Cluster(base) as cluster:
        first = cluster.members[0]
        old = add_learner(cluster, "far", ETCD, "--learner-role=replica").start()
        old.wait_healthy()
        wait_for(lambda: ids(first)[old.peer_url][1], "it has started")
        assert "started as learner" in ask([first], "member", "replace", "far").stdout
        done = ask([first], "member", "add", "far", "--peer-urls", old.peer_url, "--promote", status=1)
        assert "runs as a read replica" in done.stderr and ids(first)[old.peer_url][2]
        successor = lose(cluster, old)
        successor.flags = old.flags
        command = begin(first.client, ["member", "replace", "far"], STARTS)
        successor.start()
        assert "started as learner" in finish(command)


class Secure(Member):
    """Publishes its https port, as in production."""

    def args(self):
        args = super().args()
        args[args.index("--advertise-client-urls") + 1] = "https://" + self.secure_client
        return args + ["--client-cert-auth"]


class SecureJoiner(Secure, Joiner):
    pass


def replace_with_users(by_certificate=False):
    """The successor does not promote itself, so that the command needs its permission at the leader."""
    folder = make_certificates(ETCDUTL)
    cluster = Cluster(ETCD, 3, flags=["--bcrypt-cost=4"], tls=folder)
    for member in cluster.members:
        member.__class__ = Secure
    with cluster:
        login = [enable_users(cluster.members[0])]
        files = {"cacert": "ca.crt", "cert": "root.crt", "key": "root.key"}
        flags = ["--%s=%s" % (flag, os.path.join(folder, name)) for flag, name in files.items()]
        successor = lose(cluster, cluster.members[2], SecureJoiner)
        command = begin(",".join("https://" + m.secure_client for m in cluster.members),
                        flags + ([] if by_certificate else login) + ["member", "replace", "m2"], STARTS)
        successor.start()
        assert "promoted in cluster" in finish(command)
        wait_voter(successor)


def replace_with_certificates():
    replace_with_users(by_certificate=True)


def under(name, base):
    def part():
        add_and_promote(base())
        replace_interrupted(base())
        replace_a_replica(base())
    part.__name__ = "under_" + name
    return part


ORDINARY = [replace_interrupted, replace_refused, add_and_promote, names]
LONG = [replace_after_removal, replace_forced, replace_a_replica, replace_with_users, replace_with_certificates,
        under("etcd_3_4", lambda: foreign.etcd("3.4")), under("etcd_3_7", lambda: foreign.etcd("3.7")),
        under("our_release", lambda: foreign.previous())]

if __name__ == "__main__":
    leave(run_cases(ORDINARY + LONG if NAMES else ORDINARY, only=set(NAMES) - {"all"}, at_once=4))
