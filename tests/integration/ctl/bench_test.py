#!/usr/bin/env python3
"""The load generator's flags and its report.

    bench_test.py ETCD ETCD_BENCH
"""
import json
import signal
import socket
import subprocess
import sys

from harness.cluster import Cluster
from harness.waiting import wait_for


def a_stop_reports_what_was_measured(bench, member):
    load = subprocess.Popen(
        [bench, "--json", "--endpoints=" + member.client, "--warm-up=0", "--duration=600",
         "--rate=500", "--connections=2"], stdout=subprocess.PIPE, text=True)
    try:
        wait_for(lambda: member.metric("etcd_mvcc_put_total") > 100, "100 puts")
        load.send_signal(signal.SIGINT)
        report = json.loads(load.communicate(timeout=60)[0])
    finally:
        load.kill()
    assert load.returncode == 0, load.returncode
    assert report["requests"] > 50 and not report["errors"], report
    assert report["seconds"] < 600, report
    print("%d requests in %.2f s" % (report["requests"], report["seconds"]))


def put_ten(bench, *flags):
    return subprocess.run([bench, "--json", "--total=10", "--warm-up=0", "--connections=2", *flags],
                          capture_output=True, text=True, timeout=60)


def the_last_endpoints_count(bench, member):
    done = put_ten(bench, "--endpoints=no port", "--endpoints=" + member.client)
    assert done.returncode == 0 and json.loads(done.stdout)["requests"] == 10, done


def a_host_name_is_resolved(bench, member):
    """Only the resolver knows this spelling of an address, and it asks no name server for it."""
    host, port = member.client.split(":")
    done = put_ten(bench, "--endpoints=0x%s:%s" % (socket.inet_aton(host).hex(), port))
    assert done.returncode == 0 and json.loads(done.stdout)["requests"] == 10, done


def a_bad_endpoint_is_an_error(bench, member):
    done = put_ten(bench, "--endpoints=%s,no port" % member.client)
    assert done.returncode == 1 and done.stderr.startswith("etcd-bench: "), done


def main():
    etcd, bench = sys.argv[1:3]
    with Cluster(etcd) as cluster:
        for case in (a_stop_reports_what_was_measured, the_last_endpoints_count, a_host_name_is_resolved,
                     a_bad_endpoint_is_an_error):
            case(bench, cluster.members[0])


if __name__ == "__main__":
    main()
