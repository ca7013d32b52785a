"""The emptied first host of a running cluster exits before it has served its empty store. Nor does it lead
with a copy of its disk from when it was alone.

Arguments: etcd."""
import shutil
import signal
import socket
import sys

from harness import name_server
from harness.cluster import http_get
from harness.origins import Stopped, copy_live, grow, roll_back, wait_one_history, write
from harness.verdict import leave
from harness.waiting import wait_for

ETCD = sys.argv[1]

name_server.isolate(lambda name, kind: (0, [socket.inet_aton("127.0.0.1")] if kind == name_server.A else []))
with Stopped(ETCD, 1, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
    first, = cluster.members
    first.peer_url = first.peer_url.replace("127.0.0.1", "first.test")
    wait_one_history(cluster.start().members)
    write(first, 3)
    copy_live(first)
    first.stop()
    others = grow(cluster, ETCD)[1:]
    wait_one_history(cluster.members)
    first.stop()
    shutil.rmtree(first.dir)

    # The call comes only after the member has applied its bootstrap, and could have elected itself.
    for member in others:
        member.signal(signal.SIGSTOP)
    first.flags += ["--heartbeat-interval=10000", "--election-timeout=50000"]
    since = first.log_size()
    first.start()
    wait_for(lambda: http_get(first.listen_peer_url + "/version")[0] == 200 and
             first.metric("etcd_server_proposals_applied_total"), "it has bootstrapped")
    for member in others:
        member.signal(signal.SIGCONT)
    first.wait_exit(1)
    assert first.log_lines("it has founded a cluster of one", since=since)

    roll_back(first)
    first.start().wait_for_log("is an older copy, and does not lead")
    assert not first.log_lines("starting a new election", since=since)
leave()
