"""starts_test.py ETCD ETCDCTL [--seed N] [--starts N] [--takeovers N] [--endpoints N] [--older VERSION...]

What settings_test.py cannot see, with the real programs of etcd and Coracle in a network of their own:

- with generated settings, both start or neither, with the same member ID and on the same sockets;
- each generated endpoint that leads etcd's etcdctl to a member leads ours to the same one;
- with generated settings that etcd 3.3 starts with, we take its directory over and serve the same;
- we know each flag that an older etcd lists in its help.
"""
import argparse
import os
import random
import re
from pathlib import Path

import spellings
from harness import foreign, own_network
from harness.cluster import Cluster, Member, http_get
from harness.programs import need, run
from harness.waiting import wait_for

# Other groups need certificates or other hosts.
GROUPS = [spellings.numbers, spellings.timing, spellings.durations, spellings.choices, spellings.compaction,
          spellings.origins, spellings.gates, spellings.older] + [spellings.clients, spellings.listeners, spellings.members] * 3
# Sockets outside the test's folder, and TLS.
UNFIT = re.compile(r"unixs?:(/[^/]|///|//dir)|https:|unixs:", re.I)
LIKE_ETCD = {"ETCD_STRICT_GUARDS": "false"}
SERVING = "now serving peer/client/metrics"


def listening():
    """The sockets that listen in this network."""
    lines = run("ss", "--no-header", "--listening", "--numeric", "--tcp", "--unix").stdout.splitlines()
    return sorted(re.sub(r":[3-6]\d{4}$", ":any", line.split()[4]) for line in lines)


def outcome(binary, spelling):
    """None if it does not start. Else its ID; and its sockets, if it is a cluster of one."""
    with Cluster(binary, 0) as cluster:
        member, folder = Member(cluster, "m", binary, 0, 0), Path(cluster.dir)
        args = spelling.args
        if spelling.file is not None:
            (folder / "etcd.yml").write_bytes(spelling.file.encode())
            args = ["--config-file=etcd.yml"]
        member.args = lambda: [binary, *args]
        member.environment = dict(pair.split("=", 1) for pair in spelling.environment) | LIKE_ETCD
        member.may_exit(1, 2)
        member.start(cwd=folder)
        wait_for(lambda: not member.alive() or SERVING in member.log_text(), lambda: "%s: %s" % (spelling, member.log_tail()))
        if not member.alive():
            return None
        found = [re.search(r'"local-member-id": ?"(\w+)"', member.log_text())[1]]
        if not re.search(r"\b(m\d|z|,)=", str(spelling)):
            wait_for(lambda: not member.alive() or "ready to serve client requests" in member.log_text(),
                     lambda: "%s: %s" % (spelling, member.log_tail()))
            found.append(listening())
        if not member.alive():
            return None
        member.kill()
        return found


def is_comparable(spelling):
    text = str(spelling).lower()
    # Only Coracle founds a cluster with the default name and other peer URLs.
    if ("name" not in text or "default" in text) and re.search(r"advertise.peer|listen.peer.*0\.0\.0\.0", text):
        return False
    # Only Coracle sees that 2382 and 002382 are one port. etcd binds it twice, and fails.
    if re.search(r"//([^/\s]+):(0*)([1-9]\d*)\b[^'=]*//\1:(?!\2\3)0*\3\b", text):
        return False
    # A member logs nothing of its start at a higher level, and may wait long for its first election.
    # etcd never gets ready if its own first request exceeds a small limit.
    return not (spelling.differences or UNFIT.search(text) or re.search("log.level|election|request.bytes", text))


def compare_starts(etcd, coracle, rng, count):
    compared = running = 0
    while compared < count:
        for_etcd, spelling = spellings.generate(rng, GROUPS)
        if not is_comparable(spelling):
            continue
        theirs, ours = outcome(etcd, for_etcd), outcome(coracle, spelling)
        assert theirs == ours, "%s\netcd: %s\nCoracle: %s" % (spelling, theirs, ours)
        compared, running = compared + 1, running + bool(ours)
    assert running >= count / 3, running
    print("%d spellings, of which %d start" % (compared, running))


def flags_of(binary):
    done = run(binary, "--help", status=None)
    return set(re.findall(r"^\s+--([\w-]+)", done.stdout + done.stderr, re.M))


def refuses_later_setting(oldest, coracle, line):
    """etcd 3.3 ignores the variables and keys of later releases, and so their invalid values."""
    words = {word.removeprefix("etcd-").lstrip("-") for word in re.findall(r"[\w-]+", line.lower().replace("_", "-"))}
    return "failed to verify flags" in line and words & (flags_of(coracle) - flags_of(oldest))


def takes_over(oldest, coracle, spelling):
    """False if etcd 3.3 itself does not start, or only because it ignores a setting."""
    with Cluster(oldest, 0) as cluster:
        member, found = Member(cluster, "m", oldest, 0, 0), []
        Path(cluster.dir, "etcd.yml").write_bytes((spelling.file or "").encode())
        member.args = lambda: [member.binary, *(spelling.args if spelling.file is None else ["--config-file=etcd.yml"])]
        member.environment = dict(pair.split("=", 1) for pair in spelling.environment) | LIKE_ETCD
        member.may_exit(1, 2)
        for member.binary, ready in ((oldest, "enabled capabilities for version 3.3"), (coracle, "ready to serve client requests")):
            since = member.log_size()
            member.start(cwd=cluster.dir)
            wait_for(lambda: not member.alive() or ready in member.log_text(since), lambda: "%s: %s" % (spelling, member.log_tail()))
            serves = listening(), http_get("http://127.0.0.1:2379/v2/keys/")[0], sorted(Path(cluster.dir).glob("*/member"))
            if not member.alive():
                assert not found or refuses_later_setting(oldest, coracle, member.log_text(since)), "%s\n%s" % (
                    spelling, member.log_tail(600))
                return False
            found.append(serves)
            member.stop()
        assert found[0] == found[1], "%s\n%s" % (spelling, found)
        return True


def compare_takeovers(oldest, coracle, rng, count):
    groups = [spellings.oldest] * 5 + [spellings.compaction, spellings.booleans, spellings.numbers, spellings.clients]
    running = 0
    for _ in range(count):
        spelling = spellings.generate(rng, groups)[0]
        if spelling.file is None and rng.random() < 0.3:  # as in CentOS 7's unit
            spelling.args.append("--data-dir=data")
            spelling.environment.append("ETCD_DATA_DIR=" + rng.choice(["data", "overruled"]))
        spelling.differences.discard("old")
        running += is_comparable(spelling) and takes_over(oldest, coracle, spelling)
    assert running >= count / 3, running
    print("%d spellings for etcd 3.3, of which %d start" % (count, running))


def endpoint(rng, folder):
    if rng.random() < 0.2:
        return rng.choice(["unix://%s/s:1", "unix:%s/s:1", "unix://%s//s:1", "unix://s:1", "unix:s:1", "unix:./s:1"]).replace("%s", folder)
    scheme = spellings.pick(rng, ["", "http://"], ["HTTP://", "http://u:p@"], 0.3)
    address = rng.choice([":2379", "127.0.0.1:2379", "localhost:2379", "LOCALHOST:2379", "localhost:002379", "0.0.0.0:2379",
                          "[::ffff:127.0.0.1]:2379", "[::1]:2389", "[::]:2389", "[0::1]:2389", "six.test:2389",
                          "[fe80::1%25lo]:2389" if scheme else "[fe80::1%lo]:2389"])
    return scheme + address + (spellings.pick(rng, [""], ["/", "/v3", "?a=b", "#a"], 0.3) if scheme else "")


def compare_endpoints(their_ctl, our_ctl, coracle, rng, count):
    with Cluster(coracle, 0) as cluster:
        for name, listen, port in (("four", "http://127.0.0.1:2379,unix://%s/s:1" % cluster.dir, 2379),
                                   ("six", "http://[::]:2389", 2389)):
            member = Member(cluster, name, coracle, port, port + 1)
            member.args = lambda: [coracle, "--name", name, "--listen-client-urls", listen, "--advertise-client-urls", listen,
                                   "--listen-peer-urls", member.peer_url]
            member.start(cwd=cluster.dir)
            wait_for(member.healthy, member.log_tail)
        reached = 0
        for _ in range(count):
            one = endpoint(rng, cluster.dir)
            text = rng.choice(["%s", "%s", " %s ", '"%s"', "%s,", "%s, %s", "%s,127.0.0.1:1"]).replace("%s", one)
            args, environment = rng.choice([(["--endpoints", text], {}), (["--endpoints=" + text], {}),
                                            ([], {"ETCDCTL_ENDPOINTS": text})])
            theirs = run(their_ctl, *args, "member", "list", environment=environment, cwd=cluster.dir, status=None)
            if theirs.returncode == 0:
                ours = run(our_ctl, *args, "--dial-timeout=60s", "--command-timeout=60s", "member", "list",
                           environment=environment, cwd=cluster.dir)
                assert ours.stdout == theirs.stdout, (text, theirs, ours)
                reached += 1
        assert reached >= count / 2, reached
        print("%d lists of endpoints, of which %d lead etcd's etcdctl to a member" % (count, reached))


def compare_flags(older, coracle):
    theirs = flags_of(older)
    assert len(theirs) > 60 and not theirs - flags_of(coracle), sorted(theirs - flags_of(coracle))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd", type=os.path.abspath)
    parser.add_argument("etcdctl", type=os.path.abspath)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--starts", type=int, default=10)
    parser.add_argument("--takeovers", type=int, default=0)
    parser.add_argument("--endpoints", type=int, default=25)
    parser.add_argument("--older", nargs="*", default=["3.4"])
    options = parser.parse_args()
    need("ss")
    etcd, their_ctl = foreign.etcd("3.7"), foreign.program("etcdctl-3.7")
    for version in options.older:
        compare_flags(foreign.etcd(version), options.etcd)
    oldest = foreign.etcd("3.3") if options.takeovers else None
    own_network.enter("::1 six.test")
    own_network.add_default_route("10.0.0.7")
    own_network.ip("addr add fd00::a/128 dev lo nodad", "addr add fe80::1/64 dev lo nodad")
    compare_starts(etcd, options.etcd, random.Random(options.seed), options.starts)
    compare_takeovers(oldest, options.etcd, random.Random(options.seed), options.takeovers)
    compare_endpoints(their_ctl, options.etcdctl, options.etcd, random.Random(options.seed), options.endpoints)


if __name__ == "__main__":
    main()
