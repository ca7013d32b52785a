"""preflight_test.py ETCD [--seed N] [--settings N] [--directories N] [--previous]

For generated settings and directories, in a network of the test's own:

- the preflight changes no file, and passes exactly if the member then starts;
- with --previous, settings that do not start have not started the previous release either.
"""
import argparse
import os
import random
import re
import shutil
import subprocess
from pathlib import Path

import spellings
from harness import foreign, own_network
from harness.client import Client
from harness.cluster import Cluster, Member, debian_etcd
from harness.findings import Report
from harness.load import Load
from harness.programs import run
from harness.verdict import leave
from harness.waiting import wait_for

SERVING = "now serving peer/client/metrics"
# Paths outside the test's folder, a start that logs nothing, and one that waits for a name or a service.
UNFIT = re.compile(r"unixs?:(/[^/]|///)|(data|wal).dir|log.level|discovery|tracing", re.I)
FLAGS = ["--auto-repair=off", "--force-new-cluster", "--wal-dir=elsewhere", "--name=other", "--max-learners=0",
         "--initial-cluster-state=existing", "--log-outputs=stderr,missing/log", "--audit-log=.", "--audit-log=audit",
         "--listen-metrics-urls=http://0.0.0.0:2379", "--listen-metrics-urls=unix://missing/s:1", "--peer-ca-file=gone",
         "--client-cert-auth", "--auth-token=jwt", "--max-request-bytes=104857600"]


def files_of(folder):
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in Path(folder).rglob("*")}


def preflight(etcd, args, **how):
    # Without any setting it would read those of this machine's service.
    done = run(etcd, "doctor", "--preflight", "-w", "json", *args or ["--"], status=None, **how)
    return Report(done.returncode, done.stdout, done.stderr)


def starts(cluster, binary, args, environment):
    """Returns whether it does, and the end of its log."""
    member = Member(cluster, "m", binary, 0, 0).may_exit(1, 2)
    member.args, member.environment = lambda: [binary, *args], environment
    member.start(cwd=cluster.dir)
    wait_for(lambda: not member.alive() or any(SERVING in log.read_text(errors="replace") for log in Path(cluster.dir).glob("*.log")),
             lambda: "%s %s: %s" % (args, environment, member.log_tail()))
    runs = member.alive()
    if runs:
        member.kill()
    return runs, member.log_text().split("Usage:")[0][-400:]


def verdict(cluster, etcd, args, environment, what, faults):
    before = files_of(cluster.dir)
    report = preflight(etcd, args, environment=environment, cwd=cluster.dir)
    assert files_of(cluster.dir) == before, what
    runs, log = starts(cluster, etcd, args, environment)
    if runs == bool(report.of("fail")):
        faults.append("%s\npreflight: %s\nstart: %s" % (what, report, log))
    return runs, log


def lay_out(cluster, spelling):
    if spelling.file is None:
        return spelling.args, dict(pair.split("=", 1) for pair in spelling.environment)
    Path(cluster.dir, "etcd.yml").write_bytes(spelling.file.encode())
    return ["--config-file=etcd.yml"], {}


def compare_settings(etcd, earlier, rng, count, faults):
    running = 0
    for _ in range(count):
        while UNFIT.search(str(spelling := spellings.generate(rng)[1])):
            pass
        with Cluster(etcd, 0) as cluster:
            runs, log = verdict(cluster, etcd, *lay_out(cluster, spelling), spelling, faults)
        running += runs
        if not runs:  # earlier releases only report a void security setting
            with Cluster(etcd, 0) as cluster:
                args, environment = lay_out(cluster, spelling)
                runs, log = verdict(cluster, etcd, args, environment | {"ETCD_STRICT_GUARDS": "false"}, spelling, faults)
        for release in [] if runs else earlier:
            with Cluster(etcd, 0) as cluster:
                if starts(cluster, release, *lay_out(cluster, spelling))[0]:
                    faults.append("%s\n%s starts, and now: %s" % (spelling, release, log))
    print("%d settings, of which %d start" % (count, running), flush=True)


def damage(rng, folder):
    path = rng.choice(sorted(folder.rglob("*")))
    how = "remove" if path.is_dir() else rng.choice(["remove", "cut", "overwrite", "overwrite"])
    at = rng.randrange(min(path.stat().st_size, rng.choice([2000, 30000])) + 1)
    if how == "remove":
        (shutil.rmtree if path.is_dir() else os.remove)(path)
    elif how == "cut":
        os.truncate(path, at)
    else:
        with open(path, "r+b") as file:
            file.seek(at)
            file.write(rng.randbytes(64))
    return "%s %s at %d" % (how, path.relative_to(folder), at)


def compare_directories(etcd, origin, rng, count, faults):
    running = 0
    with Cluster(origin, 1, ["--snapshot-count=20"]) as source:
        member, = source.members
        load = Load([member], threads=1).start()
        for _ in range(3):
            load.wait_more()
            report = preflight(etcd, member.args()[1:])
            assert report.has("ok", "start", "would run" if origin == etcd else "would take over"), str(report)
        load.stop()
        Client(member).compact(2, physical=True)
        assert preflight(etcd, member.args()[1:] + ["--data-dir", member.dir + "a"]).of("fail")
        member.stop()
        for _ in range(count):
            with Cluster(etcd, 0) as cluster:
                data = Path(cluster.dir, "data")
                subprocess.run(["cp", "-r", "--sparse=always", member.dir, data], check=True)
                what = damage(rng, data) if rng.random() < 0.7 else "intact"
                args = ["--data-dir=data", *rng.sample(FLAGS, rng.randrange(2) + (what == "intact"))]
                running += verdict(cluster, etcd, args, {}, "%s, %s: %s" % (origin, what, args), faults)[0]
    print("%d directories of %s, of which %d start" % (count, origin, running), flush=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd", type=os.path.abspath)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--settings", type=int, default=10)
    parser.add_argument("--directories", type=int, default=4)
    parser.add_argument("--previous", action="store_true")
    options = parser.parse_args()
    earlier = [foreign.previous()] if options.previous else []
    origins, faults = [options.etcd, debian_etcd()] if options.directories else [], []
    own_network.enter()
    own_network.ip("addr add 10.0.0.7/32 dev lo")
    try:
        compare_settings(options.etcd, earlier, random.Random(options.seed), options.settings, faults)
        for origin in origins:
            compare_directories(options.etcd, origin, random.Random(options.seed), options.directories, faults)
    finally:
        print(*faults, sep="\n\n")
    leave(bool(faults))


if __name__ == "__main__":
    main()
