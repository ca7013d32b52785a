"""A member that lacks what no log has any more is given the state: under load, over kills of the one
that receives and of the one that sends, and all members come to the same.

    transfer_test.py ETCD BENCH FAULT_LIBRARY [--quick]
"""
import glob
import os
import signal
import sys
import threading

from harness.client import Client, leader_of, wait_leader, wait_same
from harness.cluster import STEADY_LEADER, Cluster, http_get
from harness.faults import IS_SLOW, SYNC, Fault
from harness.programs import bench
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, BENCH, FAULT_LIBRARY = sys.argv[1:4]
QUICK = "--quick" in sys.argv
FLAGS = ["--snapshot-count=200", "--snapshot-catchup-entries=100"] + STEADY_LEADER
APPLIED = '"applied snapshot"'
MEGABYTE = 1 << 20
VALUE_BYTES = 64 << 10
KEYS = 500 if QUICK else 1500
TRANSFER_S = 5 * PATIENCE_S
PUTS = 3200  # three segments of the log and more


def put_many(members, total, value_bytes=VALUE_BYTES, keys=KEYS):
    return bench(BENCH, members, "--kind=put", "--total=%d" % total, "--key-space=%d" % keys, "--connections=4",
                 "--streams=8", "--value-bytes=%d" % value_bytes)


def store_dirs(member):
    return sorted(os.listdir(os.path.join(member.dir, "member", "store")))


def size_of(path):
    """0 if the file is not there: a running member removes files at any moment."""
    try:
        return os.path.getsize(path)
    except FileNotFoundError:
        return 0


def wal_bytes(member):
    wal = os.path.join(member.dir, "member", "wal")
    return sum(size_of(os.path.join(wal, name)) for name in os.listdir(wal) if name.endswith(".wal"))


def received_bytes(member):
    """Of the store that is built while the snapshot arrives."""
    return sum(map(size_of, glob.glob(os.path.join(member.dir, "member", "store", "*.new", "*.seg"))))


def a_log_is_let_go_of(cluster):
    """What is written is far more than what stays."""
    put_many(cluster.members, PUTS)
    for m in cluster.members:
        wait_for(lambda: wal_bytes(m) < 140 * MEGABYTE, "%s lets go of its log: %d MB" % (
            m.name, wal_bytes(m) // MEGABYTE))


def left_behind(cluster, member):
    """The member is down while the others write on, beyond what they keep."""
    others = [m for m in cluster.members if m is not member]
    # The one that is down may have led, and be named as the leader for a while yet.
    wait_for(lambda: leader_of(others), "one of the others leads")
    put_many(others, PUTS)

    def let_go():
        """A member that was heard of a moment ago is still waited for, until more is written."""
        done = all(wal_bytes(m) < 140 * MEGABYTE for m in others)
        if not done:
            put_many(others, 300, value_bytes=256, keys=1)  # large ones would reach the quota on a fast disk
        return done
    wait_for(let_go, "the others let go of their logs", TRANSFER_S)
    client = Client(others[0])  # without its history a snapshot has KEYS values
    client.compact(client.put(b"last").header.revision, physical=True)
    return others


def assert_came_by_snapshot(member, before):
    member.wait_for_log(APPLIED, count=before + 1)
    wait_for(lambda: [len(name) for name in store_dirs(member)] == [16], lambda: "one store is left: %r" % store_dirs(member))


def under_load(cluster):
    member = cluster.members[2]
    before = len(member.log_lines(APPLIED))
    member.kill()
    others = left_behind(cluster, member)
    reports = []
    load = threading.Thread(
        target=lambda: reports.append(put_many(others, 4000, value_bytes=256, keys=50000)))
    member.start()
    load.start()
    member.wait_healthy(TRANSFER_S)
    load.join()
    assert reports and reports[0]["errors"] == 0, reports
    wait_same(cluster.members)
    assert_came_by_snapshot(member, before)
    # Its second life in one process has the metrics of a first, each once.
    page = http_get("http://%s/metrics" % member.client)[1].splitlines()
    names = [line.rsplit(" ", 1)[0] for line in page if not line.startswith("#")]
    assert len(names) > 200 and len(set(names)) == len(names), len(names)
    assert any(line.startswith("etcd_network_snapshot_receive_success") and line.endswith(" 1")
               for line in page), "one snapshot was counted"
    # It is a member like any other: it starts again from what it has, and nothing is sent anew.
    before = len(member.log_lines(APPLIED))
    member.kill()
    member.start()
    member.wait_healthy(TRANSFER_S)
    wait_same(cluster.members)
    member.stop()  # so that its log is complete
    assert len(member.log_lines(APPLIED)) == before
    member.start().wait_healthy()


def killed_receiving(cluster):
    member = cluster.members[2]
    member.kill()
    left_behind(cluster, member)
    before = len(member.log_lines(APPLIED))
    hit = 0
    for goal in (8,) if QUICK else (1, 8, 24, 48):
        member.start()
        wait_for(lambda: received_bytes(member) > goal * MEGABYTE or member.healthy(),
                 "a snapshot arrives", TRANSFER_S)
        hit += received_bytes(member) > 0
        member.kill()
    member.start()
    member.wait_healthy(TRANSFER_S)
    wait_same(cluster.members)
    assert_came_by_snapshot(member, before)
    print("killed %d times while a snapshot arrived" % hit)


def killed_sending(cluster):
    leader = wait_leader(cluster.members)
    member = next(m for m in cluster.members if m is not leader)
    before = len(member.log_lines(APPLIED))
    member.kill()
    left_behind(cluster, member)
    leader = wait_leader(cluster.members)
    member.start()
    wait_for(lambda: received_bytes(member) > 8 * MEGABYTE or member.healthy(),
             "a snapshot arrives", TRANSFER_S)
    leader.kill()
    wait_for(lambda: leader_of([m for m in cluster.members if m is not leader]),
             "another leader")
    member.wait_healthy(TRANSFER_S)
    leader.start()
    leader.wait_healthy()
    wait_same(cluster.members)
    assert_came_by_snapshot(member, before)


def the_receivers_disk_hangs(cluster):
    """The member answers and votes while the new store is made, also after the sender has died."""
    member = cluster.members[0]
    member.kill()
    others = left_behind(cluster, member)
    fault = Fault(member, FAULT_LIBRARY, ".new")
    fault.strike("openat64", IS_SLOW, int(1000 * TRANSFER_S))
    member.start()
    wait_for(lambda: fault.get("blow_struck"), "it makes the store")
    assert http_get("http://%s/livez" % member.client, PATIENCE_S)[0] == 200
    member.kill()

    fault.strike("pwritev64", IS_SLOW, 50, count=1 << 20)
    member.start()
    wait_for(lambda: received_bytes(member) > 2 * MEGABYTE, "a snapshot arrives", TRANSFER_S)
    leader = wait_leader(others)
    fault.set(stall=SYNC, blow=0)
    wait_for(lambda: fault.get("stalled"), "its disk hangs")
    leader.kill()
    assert http_get("http://%s/livez" % member.client, PATIENCE_S)[0] == 200
    wait_leader(others)
    fault.clear()
    leader.start()
    member.wait_healthy(TRANSFER_S)
    wait_same(cluster.members)


def stopped_meanwhile(cluster):
    """SIGTERM while a snapshot arrives ends the member as always."""
    member = cluster.members[1]
    member.kill()
    left_behind(cluster, member)
    member.start()
    wait_for(lambda: received_bytes(member) > 8 * MEGABYTE or member.healthy(),
             "a snapshot arrives", TRANSFER_S)
    member.stop()
    member.wait_exit(-signal.SIGTERM)
    member.start()
    member.wait_healthy(TRANSFER_S)
    wait_same(cluster.members)


def main():
    with Cluster(ETCD, 3, flags=FLAGS) as cluster:
        tests = [under_load, killed_receiving]
        if not QUICK:
            tests = [a_log_is_let_go_of] + tests + [killed_sending, stopped_meanwhile, the_receivers_disk_hangs]
        run_cases(tests, cluster)


if __name__ == "__main__":
    leave(main())
