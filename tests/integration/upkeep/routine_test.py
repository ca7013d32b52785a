#!/usr/bin/env python3
"""What a cluster does by itself and says of itself: automatic compaction, defragmentation under load,
readiness and liveness, the metrics of all that; leases whose leader stands still.

    routine_test.py OURS [CASE...]
"""
import signal
import sys
import time

from harness.client import Client, attempt, rpc, wait_leader
from harness.cluster import STEADY_LEADER, Cluster, http_get
from harness.load import Load
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

COMPACTED = ("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted")


def get(client, key=b"k", revision=0):
    return client.call("Range", rpc.RangeRequest(key=key, revision=revision))


def compaction_by_time(ours):
    """What is older than the period goes, what is younger stays."""
    flags = ["--auto-compaction-mode", "periodic", "--auto-compaction-retention", "2s"] + STEADY_LEADER
    with Cluster(ours, members=3, flags=flags) as cluster:
        clients = [Client(m) for m in cluster.members]
        began = time.time()
        sent = {}  # when the put of each revision was sent

        def write():
            now = time.monotonic()
            sent[clients[0].put(b"k").header.revision] = now
            time.sleep(0.05)  # the pace of writes
            return all(get(c, revision=min(sent))[1] == COMPACTED for c in clients)
        wait_for(write, "the first revision is compacted everywhere")
        for client in clients:
            for revision, at in sent.items():
                assert get(client, revision=revision)[1] is None or time.monotonic() - at >= 2, "it went too early"
        wait_for(lambda: cluster.members[0].metrics()[
            "etcd_debugging_mvcc_db_compaction_keys_total"] > 0, "it is counted")
        m = cluster.members[0].metrics()
        assert began - 1 <= m["etcd_debugging_mvcc_db_compaction_last"] <= time.time()
        assert m["etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count"] > 0


def settings_are_refused_in_etcds_words(ours):
    for value in ("abc", "1x"):
        cluster = Cluster(ours, flags=["--auto-compaction-retention", value])
        try:
            member = cluster.members[0].start()
            member.wait_exit(1)
            assert "error parsing CompactionRetention: " in member.log_tail()
        finally:
            cluster.stop()


def defragmentation_stops_nothing(ours):
    """A quarter of each file goes, too little to be cleaned unasked, while others write: each put is
    answered, and the room comes back."""
    with Cluster(ours) as cluster:
        client = Client(cluster.members[0])
        value = b"x" * 30000
        for i in list(range(300)) + list(range(0, 300, 3)):
            client.put(b"/big/%03d" % i, value)
        revision = get(client)[0].header.revision
        assert client.call("Compact", rpc.CompactionRequest(
            revision=revision, physical=True))[1] is None
        before = client.status().dbSize
        load = Load(cluster.members, threads=1, timeout_s=PATIENCE_S, pause_s=0.005).start()
        load.wait_more(1)
        assert client.call("Defragment", rpc.DefragmentRequest())[1] is None
        load.finish(cluster.members[0])
        assert not load.errors, load.errors
        wait_for(lambda: client.status().dbSize < before * 0.85, "less than %d bytes" % before)
        metric = cluster.members[0].metric
        wait_for(lambda: metric("etcd_disk_backend_defrag_duration_seconds_count") == 1, "it is counted once")
        wait_for(lambda: metric("etcd_disk_defrag_inflight") == 0, "it is over")


def checks_fail_when_they_should(ours):
    with Cluster(ours, members=3) as cluster:
        last = cluster.members[2]

        def page(path, timeout_s=PATIENCE_S):
            return http_get("http://%s%s" % (last.client, path), timeout_s)
        wait_for(lambda: page("/readyz") == page("/readyz/healthy") == (200, "ok\n"), "it is ready")
        assert page("/livez") == (200, "ok\n")
        status, body = page("/readyz?verbose")
        assert status == 200 and sorted(body.splitlines()) == [
            "[+]data_corruption ok", "[+]linearizable_read ok", "[+]non_learner ok",
            "[+]serializable_read ok", "ok"]
        for member in cluster.members[:2]:
            member.kill()
        status, body = page("/readyz")
        assert status == 503, body
        assert "[-]linearizable_read failed: " in body, body
        assert "[+]serializable_read ok\n" in body and "[+]data_corruption ok\n" in body
        assert page("/readyz?exclude=linearizable_read") == (200, "ok\n")
        assert page("/readyz/serializable_read") == (200, "ok\n")
        assert page("/livez") == (200, "ok\n")
        m = last.metrics()
        name = 'name="linearizable_read"'
        assert m["etcd_server_healthcheck{%s,type=\"readyz\"}" % name] == 0
        assert m["etcd_server_healthchecks_total{%s,status=\"error\",type=\"readyz\"}" % name] >= 1
        for member in cluster.members[:2]:
            member.start()
        for member in cluster.members[:2]:
            member.wait_healthy()
        wait_for(lambda: page("/readyz")[0] == 200, "it is ready again")
        assert last.metrics()["etcd_server_healthcheck{%s,type=\"readyz\"}" % name] == 1


def operations_are_counted(ours):
    with Cluster(ours) as cluster:
        client = Client(cluster.members[0])
        names = ["etcd_mvcc_put_total", "etcd_mvcc_delete_total", "etcd_mvcc_range_total",
                 "etcd_mvcc_txn_total", "etcd_debugging_mvcc_total_put_size_in_bytes"]

        def counts():
            m = cluster.members[0].metrics()
            return [m[n] for n in names]
        before = counts()
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"a", value=b"123"))
        read = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"a"))
        delete = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"b"))
        client.put(b"key", b"value")
        client.txn(put, read, delete)
        client.txn(put)
        client.txn(read, read)
        get(client)
        client.call("DeleteRange", rpc.DeleteRangeRequest(key=b"key"))
        assert [b - a for a, b in zip(before, counts())] == [3, 2, 4, 1, 16]
        m = cluster.members[0].metrics()
        assert m['etcd_server_feature_enabled{name="LeaseCheckpoint",stage="ALPHA"}'] == 0
        assert m['etcd_server_feature_enabled{name="FastLeaseKeepAlive",stage="BETA"}'] == 1
        raised = 'etcd_debugging_server_alarms{alarm_type="NOSPACE",server_id="5"}'
        alarm = rpc.AlarmRequest(action=1, memberID=5, alarm=1)
        client.call("Alarm", alarm)
        assert cluster.members[0].metrics()[raised] == 1
        alarm.action = 2
        client.call("Alarm", alarm)
        assert cluster.members[0].metrics()[raised] == 0


def a_leader_that_stands_still_ends_no_lease(ours):
    """Another leads meanwhile and keeps the lease alive; then the first comes back."""
    with Cluster(ours, members=3) as cluster:
        old = wait_leader(cluster.members)
        others = [member for member in cluster.members if member is not old]
        client, ttl = Client(others[0]), 6
        client.put(b"kept", lease=client.grant(ttl, 5))

        def keep_for(seconds):
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                answer, _ = attempt(next, client.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=5)]), timeout=2))
                assert not answer or answer.TTL == ttl, "the lease has ended"
                time.sleep(0.3)  # the pace of renewals
        old.signal(signal.SIGSTOP)
        wait_leader(others)
        keep_for(ttl + 1)  # by the old leader's clock it is due now
        old.signal(signal.SIGCONT)
        keep_for(2)
        assert wait_for(lambda: get(Client(old), b"kept")[0], "the old leader answers").kvs
        wait_for(lambda: (answer := get(client, b"kept")[0]) and not answer.kvs, "it ends when nobody keeps it")


def main():
    run_cases([compaction_by_time, settings_are_refused_in_etcds_words, defragmentation_stops_nothing,
               checks_fail_when_they_should, operations_are_counted, a_leader_that_stands_still_ends_no_lease],
              sys.argv[1], only=sys.argv[2:], at_once=3)


if __name__ == "__main__":
    leave(main())
