#!/usr/bin/env python3
"""An error of the system is no damage, and a verdict ends when its cause has ended.

    passing_test.py ETCD DISK_FAULT [CASE...]
"""
import contextlib
import errno
import os
import sys

from harness import rot
from harness.client import Client, attempt, rpc, wait_leader
from harness.cluster import Cluster
from harness.faults import FAILS, Fault
from harness.replacing import segments, wait_ready
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, LIBRARY = sys.argv[1], os.path.abspath(sys.argv[2])


@contextlib.contextmanager
def lone_member(part="", flags=(), **environment):
    cluster = Cluster(ETCD, 1, ["--scrub-interval=1s", *flags])
    member, = cluster.members
    fault = Fault(member, LIBRARY, part)
    member.environment |= environment
    with cluster, cluster.logs_on_failure():
        Client(member).put(b"k", b"precious")
        wait_for(lambda: rot.store_files(member, "*.seg"), "a segment")
        yield member, fault


def assert_intact(member):
    goal = member.metric("coracle_scrub_rounds_total") + 2
    wait_for(lambda: member.metric("coracle_scrub_rounds_total") >= goal, "the scrub goes round")
    assert not member.log_lines("bad bytes") and not member.log_lines("damaged")
    assert rot.page(member, "/readyz")[0] == 200


def reads_fail_for_some_seconds():
    for part, error in (".seg", errno.EIO), (".wal", errno.ENOMEM):
        with lone_member(part) as (member, fault):
            fault.strike("pread64", FAILS, error, count=3)
            member.wait_for_log("the scrub cannot read a file")
            assert_intact(member)
            assert fault.get("blow_struck") == 3


def direct_reads_need_large_sectors_or_never_work():
    for sector_bytes in 16 << 10, 1 << 30:
        with lone_member(DISK_SECTOR_BYTES=str(sector_bytes)) as (member, _):
            member.kill()
            wait_ready(member.start())
            assert_intact(member)


def an_absent_file_cannot_be_damaged():
    with lone_member(".dead") as (member, fault):
        rot.settle(Client(member), [member])
        member.stop()
        assert not rot.store_files(member, "*.dead")
        fault.strike("openat64", FAILS, errno.EIO, count=100)
        wait_ready(member.start())
        assert not member.log_lines("damaged")


def bad_bytes_become_good_again():
    with lone_member(flags=["--auto-repair=off"]) as (member, _):
        for path in rot.store_files(member, "*.seg")[0], segments(member)[0]:
            with rot.flipped(path, 30):
                wait_for(lambda: member.metric("coracle_files_damaged"), "the scrub finds the damage")
                assert rot.page(member, "/readyz")[0] == 503
            wait_ready(member)
            wait_for(lambda: not member.metric("coracle_files_damaged"), "the alert ends")


def a_request_meets_a_read_error():
    """A page behind the end of a file raises SIGBUS, as one that the disk does not return."""
    with lone_member() as (member, _):
        value = b"precious" * 50000
        revision = Client(member).put(b"large", value).header.revision
        rot.settle(Client(member), [member])
        path, offset = rot.value_at(member, revision)
        with open(path, "r+b", buffering=0) as file:
            file.seek(offset - len(value) // 2)
            rest = os.pread(file.fileno(), os.path.getsize(path), file.tell())
            file.truncate()
            rot.assert_lost(Client(member).get, b"large")
            rot.assert_reports(member, path)
            goal = member.metric("coracle_scrub_rounds_total") + 2
            wait_for(lambda: member.metric("coracle_scrub_rounds_total") >= goal, "the scrub goes round")
            assert not member.log_lines("restarting")
            file.write(rest)
        wait_ready(member)
        assert Client(member).get(b"large").kvs[0].value == value


def cleaning_meets(error, count):
    """Yields the member once a compaction has made its cleaning read a file."""
    with lone_member(".seg", ["--scrub-interval=1h"]) as (member, fault):
        client = Client(member)
        rot.settle(client, [member])
        for name in b"a", b"b":
            client.put(name, b"precious")
            rot.settle(client, [member], 4)
        fault.strike("pread64", FAILS, error, count=count)
        client.compact(client.put(b"~filler").header.revision)
        wait_for(lambda: fault.get("blow_struck"), "a read fails")
        yield member


def cleaning_repeats_a_failed_read():
    for error in errno.ESTALE, errno.ENOMEM:
        for member in cleaning_meets(error, 2):
            wait_for(lambda member=member: Client(member).status().dbSize < 5_000_000, "the store shrinks")
            assert rot.page(member, "/readyz")[0] == 200 and not member.log_lines("damaged")


def cleaning_gives_up_with_the_systems_reason():
    for member in cleaning_meets(errno.ESTALE, 1000):
        member.wait_exit(1)
        assert member.log_lines('"fatal"', os.strerror(errno.ESTALE)) and not member.log_lines("damaged")


def the_member_restarts_after_cleaning_has_met_a_read_error():
    for member in cleaning_meets(errno.EIO, 1):
        member.wait_for_log("bad bytes")
        member.wait_for_log("restarting")
        wait_ready(member)
        assert Client(member).get(b"a").kvs[0].value == b"precious"


def the_alarm_corrupt_goes_with_its_member():
    with Cluster(ETCD, 3, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        leader = wait_leader(cluster.members)
        gone, staying = (member for member in cluster.members if member is not leader)
        gone_id, staying_id, client = Client(gone).member_id(), Client(staying).member_id(), Client(leader)

        def alarm(action, member_id=0):
            request = rpc.AlarmRequest(action=action, memberID=member_id, alarm=rpc.CORRUPT)
            return [one.memberID for one in wait_for(lambda: client.call("Alarm", request)[0], "the alarms").alarms]

        def is_lifted():
            client.call("MemberRemove", rpc.MemberRemoveRequest(ID=gone_id))
            return alarm("GET") == [staying_id]

        alarm("ACTIVATE", gone_id)
        alarm("ACTIVATE", staying_id)
        gone.stop()
        wait_for(is_lifted, "only the removed member's alarm is lifted")
        alarm("DEACTIVATE", staying_id)
        wait_for(lambda: attempt(client.put, b"goes", b"on")[0], "a put")


CASES = [reads_fail_for_some_seconds, direct_reads_need_large_sectors_or_never_work, an_absent_file_cannot_be_damaged,
         bad_bytes_become_good_again, a_request_meets_a_read_error, cleaning_repeats_a_failed_read,
         cleaning_gives_up_with_the_systems_reason, the_member_restarts_after_cleaning_has_met_a_read_error,
         the_alarm_corrupt_goes_with_its_member]

run_cases(CASES, only=sys.argv[3:])
leave(0)
