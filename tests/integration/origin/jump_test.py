"""A forced start that leaves voters behind gives out no revision twice, and those voters stay out.

    jump_test.py ETCD ETCDUTL DISK_FAULT [CASE...]"""
import errno
import itertools
import json
import os
import shutil
import signal
import sys
from pathlib import Path

from harness import faults, foreign, membership, rot, v2
from harness.client import Client, error_of, rpc, wait_leader, wait_same
from harness.origins import Stopped, jumps_of, keep_copy, shown, wait_one_history, write
from harness.programs import run
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for
from harness.watching import Stream

ETCD, ETCDUTL, LIBRARY, *ONLY = sys.argv[1:]
FORCE, AMOUNT = "--force-new-cluster", "--force-new-cluster-bump-amount"
JUMP = 200_000_000


def survivor_of(cluster, writes=3):
    """Returns a stopped member, and its revision. The others have given out five more."""
    survivor, *lost = cluster.start().members
    wait_one_history(cluster.members)
    revision = write(survivor, writes)
    survivor.kill()
    write(wait_leader(lost), 5)
    cluster.halt()
    survivor.flags = [FORCE]
    return survivor, revision


def go_back_to(member, copy):
    shutil.rmtree(member.dir)
    run("cp", "-a", "--sparse=always", copy, member.dir)


def copy_of(member):
    run("cp", "-a", "--sparse=always", member.dir, member.dir + ".kept")
    return member.dir + ".kept"


def all_data_stays_and_the_revision_jumps():
    with Stopped(ETCD, 3, ["--enable-v2"]) as cluster, cluster.logs_on_failure():
        first = cluster.start().members[0]
        with Client(first) as client:
            client.put(b"leased", lease=client.grant(3600, 7) and 7)
            client.put(b"gone")
            client.delete(b"gone")
            v2.call(first.client, "PUT", "/old", value="v2")
        cluster.halt()
        survivor, revision = survivor_of(cluster)
        survivor.start().wait_healthy()
        raised = shown(survivor)[0]
        assert jumps_of(survivor) == [(revision, raised)] and raised == revision + JUMP
        with Client(survivor) as client:
            assert [(kv.key, kv.lease) for kv in client.get(b"a", end=b"z").kvs] == [(b"key", 0), (b"leased", 7)]
            assert client.get(b"key").kvs[0].mod_revision == revision
            assert "compacted" in str(error_of(client.get, b"key", revision=revision + 5))
            client.compact(revision + 5)
            assert "compacted" in str(error_of(client.get, b"key", revision=revision + 5))
            assert client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=7), timeout=PATIENCE_S).grantedTTL == 3600
        assert v2.call(survivor.client, "GET", "/old")[2]["node"]["value"] == "v2"
        survivor.kill()
        assert write(survivor.start(), 1) == raised + 1, "a lone member has jumped"

        cluster.members[:] = [survivor]
        membership.wait_voter(membership.add_learner(cluster, "new", ETCD).start())
        assert wait_same(cluster.members) == raised + 1
        cluster.halt()
        os.remove(survivor.dir + "/member/forced")
        assert shown(survivor.start())[0] == raised + 1 + JUMP


def check_gaps(member, shared, gaps):
    """`shared` is the last revision before the first gap. Each gap is a range of skipped revisions."""
    def in_transaction(revision, *writes):
        read = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"key", revision=revision))
        return error_of(client.txn, read, *writes)

    with Client(member) as client:
        stream = Stream(client)
        for revision in shared - 1, shared, *(gap.stop for gap in gaps):
            assert client.get(b"key", revision=revision).kvs[0].mod_revision <= revision
            assert not in_transaction(revision)
            watch = stream.create(b"key", start=revision + 1).watch_id
            following = next((gap.stop + 1 for gap in gaps if gap.start == revision + 1), revision + 1)
            assert stream.wait_events(watch, 1)[0].revision == following
        for gap in gaps:
            for revision in gap[0], gap[4], gap[-2]:
                assert "compacted" in str(error_of(client.get, b"key", revision=revision))
                assert "compacted" in str(error_of(client.get, b"a", end=b"z", revision=revision))
                assert "compacted" in str(in_transaction(revision))
                watch = stream.create(b"key", start=revision + 1).watch_id
                ended = wait_for(lambda: [r for r in stream.of(watch) if r.canceled], "the watch ends")[0]
                assert ended.compact_revision in (gap.stop, gap.stop + 1) and not stream.events(watch)
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"other"))
        assert not in_transaction(gaps[0][0], put), "etcd applies a transaction that writes"
        stream.close()


def only_the_skipped_revisions_count_as_compacted():
    with Stopped(ETCD, 3, ["--enable-v2"]) as cluster, cluster.logs_on_failure():
        survivor, shared = survivor_of(cluster)
        gaps = [range(shared + 1, write(survivor.start(), 1) - 1)]
        check_gaps(survivor, shared, gaps)
        assert v2.call(survivor.client, "GET", "/a", wait="true", waitIndex=shared + 1000)[2]["errorCode"] == 401

        cluster.members[:] = [survivor]
        joined = membership.add_learner(cluster, "new", ETCD).start()
        membership.wait_voter(joined)
        check_gaps(joined, shared, gaps)
        before = wait_same(cluster.members)
        cluster.halt()
        joined.flags = [FORCE]
        gaps.append(range(before + 1, write(joined.start(), 1) - 1))
        check_gaps(joined, shared, gaps)


def etcd_joins_a_store_with_a_gap():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        survivor, shared = survivor_of(cluster)
        write(survivor.start(), 1)
        cluster.members[:] = [survivor]
        joined = membership.new_member(cluster, "new", foreign.etcd("3.7"))
        membership.add(cluster, survivor, joined, "--learner")
        joined.start()
        with Client(survivor) as client:
            wait_for(lambda: membership.ctl(survivor, "member", "promote", membership.id_of(survivor, joined))[0] == 0,
                     "etcd votes")
            joined.wait_healthy()
            client.txn(rpc.RequestOp(request_range=rpc.RangeRequest(key=b"key", revision=shared + 2)),
                       rpc.RequestOp(request_put=rpc.PutRequest(key=b"key")))
            for compacted in shared - 1, shared + 1000, shared + JUMP, shared + JUMP + 2:
                write(survivor, 1)
                wait_same(cluster.members)
                client.compact(compacted, physical=True)
            write(survivor, 1)
            wait_same(cluster.members)


def the_flag_sets_the_amount():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        survivor, revision = survivor_of(cluster)
        kept = copy_of(survivor)
        survivor.flags = [FORCE, "%s=%d" % (AMOUNT, 2**63 - 1)]
        survivor.start().wait_exit(1)
        assert survivor.log_lines("must stay below", AMOUNT)
        for amount, loses_store in (500, False), (500, True), (0, False):
            if loses_store:
                shutil.rmtree(survivor.dir + "/member/store")
            survivor.flags = [FORCE, "%s=%d" % (AMOUNT, amount)]
            assert write(survivor.start(), 1) == revision + amount + 1
            survivor.stop()
            go_back_to(survivor, kept)


def an_interrupted_start_jumps_once():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        survivor, revision = survivor_of(cluster)
        kept, fault = copy_of(survivor), faults.Fault(survivor, LIBRARY, survivor.dir)
        survivor.flags.append(AMOUNT + "=1000")
        survivor.may_exit(-signal.SIGKILL)
        for call, how in ("renameat", faults.KILLS_BEFORE), ("renameat", faults.KILLS_BEHIND), ("fdatasync", faults.KILLS_BEHIND):
            for spare in itertools.count():
                go_back_to(survivor, kept)
                since = survivor.log_size()
                fault.strike(call, how, spare=spare)
                survivor.start()
                wait_for(lambda: not survivor.alive() or survivor.healthy(), survivor.log_tail)
                was_struck = fault.get("blow_struck")
                survivor.kill()
                fault.clear()
                survivor.start().wait_healthy()
                assert shown(survivor) == (revision + 1000, b"v")
                assert set(jumps_of(survivor, since)) == {(revision, revision + 1000)}
                survivor.kill()
                if not was_struck:
                    break
            assert spare > 3, call


def it_refuses_and_loses_nothing(survivor, revision, cause):
    survivor.start().wait_exit(1)
    assert survivor.log_lines('"fatal"', "has changed nothing", cause, AMOUNT + "=0"), survivor.log_tail()
    assert len(os.listdir(survivor.dir + "/member/store")) == 1
    assert " voters=3" in run(ETCDUTL, "identity", "--data-dir", survivor.dir).stdout
    survivor.flags.append(AMOUNT + "=0")
    survivor.start().wait_for_log("ready to serve client requests", count=2)
    assert shown(survivor) == (revision, b"v")


def a_full_disk_prevents_the_jump():
    for part in ".new", "last-jump":
        with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
            survivor, revision = survivor_of(cluster)
            faults.Fault(survivor, LIBRARY, part).set(fail_with=errno.ENOSPC, fail=faults.WRITE | faults.ALLOCATE)
            it_refuses_and_loses_nothing(survivor, revision, "free disk space")


def damage_prevents_the_jump():
    with Stopped(ETCD, 3, ["--scrub-interval=0"]) as cluster, cluster.logs_on_failure():
        survivor = cluster.start().members[0]
        with Client(survivor) as client:
            damaged = client.put(b"old", b"x" * 1000).header.revision
            rot.settle(client, cluster.members, megabytes=20)
        wait_for(lambda: rot.is_checkpointed(survivor, damaged), "a checkpoint holds the value")
        revision = write(survivor, 1)
        cluster.halt()
        rot.flip(*rot.value_at(survivor, damaged))
        survivor.flags = [FORCE]
        it_refuses_and_loses_nothing(survivor, revision, "intact files")


def old_members_stay_out_until_the_operator_undoes_it():
    with Stopped(ETCD, 3, ["--auto-repair=all"]) as cluster, cluster.logs_on_failure():
        survivor, revision = survivor_of(cluster)
        old = cluster.members[1:]
        survivor.start().wait_healthy()
        for member in old:
            member.start().wait_exit(0, 1)
        survivor.stop()
        for member in old:
            since = member.log_size()
            member.start().wait_exit(1)
            refusal = json.loads(member.log_lines('"fatal"', since=since)[0])
            assert refusal["problem"] == "forced-out" and "If the forcing was a mistake" in refusal["error"]
            Path(refusal["error"].split("delete ")[1].split()[0]).unlink()
        assert write(wait_leader([member.start() for member in old]), 1) == revision + 6


def tools_take_a_cluster_with_two_replicas():
    """The second is only in the log, where a tool with the default of --max-learners would refuse to add it."""
    def learners_in(snapshot):
        return sum(url.encode() in Path(snapshot).read_bytes() for url in urls)

    with Stopped(ETCD, 1, ["--max-learners=3"]) as cluster, cluster.logs_on_failure():
        voter, = cluster.start().members
        keep_copy(voter)
        urls = [membership.add_learner(cluster, name, ETCD).peer_url for name in ("r1", "r2")]
        voter.stop()
        run(ETCDUTL, "export", "--data-dir", copy_of(voter))
        assert learners_in(voter.dir + ".kept/member/snap/db") == 2
        shutil.rmtree(voter.dir + "/member/store")
        os.rename(voter.dir + ".copy/member/store", voter.dir + "/member/store")
        run(ETCDUTL, "snapshot", "salvage", voter.dir + ".db", "--data-dir", voter.dir, "--replay-wal")
        assert learners_in(voter.dir + ".db") == 2
        voter.dir, voter.flags, cluster.flags = voter.dir + ".kept", [FORCE], []
        voter.start().wait_healthy()
        assert len(membership.ids(voter)) == 1


if __name__ == "__main__":
    leave(run_cases([all_data_stays_and_the_revision_jumps, only_the_skipped_revisions_count_as_compacted,
                     etcd_joins_a_store_with_a_gap, the_flag_sets_the_amount,
                     an_interrupted_start_jumps_once, a_full_disk_prevents_the_jump, damage_prevents_the_jump,
                     old_members_stay_out_until_the_operator_undoes_it, tools_take_a_cluster_with_two_replicas],
                    only=ONLY))
