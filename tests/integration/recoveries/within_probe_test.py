"""A restore comes between two calls of the archiver's probe. The archive gets one timeline, which is the new history's.

    within_probe_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP
"""
import concurrent.futures
import os
import sys

from harness.archives import Archive
from harness.client import channel_to, grpc
from harness.cluster import free_ports
from harness.origins import Stopped, restore, wait_one_history, write
from harness.snapshots import Tools
from harness.verdict import leave


class Relay(grpc.GenericRpcHandler):
    """Passes calls on to the member, and lets an event happen before the first Status."""

    def __init__(self, member, event):
        self.member, self.events = member, [event]

    def service(self, details):
        def forward(requests, context):
            if details.method.endswith("/Status") and self.events:
                self.events.pop()()
            with channel_to(self.member.client) as channel:
                context.add_callback(channel.close)  # or a watch would keep its thread for ever
                yield from channel.stream_stream(details.method)(requests, wait_for_ready=True)
        return grpc.stream_stream_rpc_method_handler(forward)


def main(tools, archive):
    def go_back():
        member.stop()
        restore(tools, snapshot, member)
        wait_one_history(cluster.start().members)

    with Stopped(tools.etcd) as cluster:
        member, = cluster.start().members
        revision = write(member, 3)
        snapshot = tools.save(member, cluster.dir + "/early.db")
        write(member, 20)
        address = "127.0.0.1:%d" % free_ports(1)[0]
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(16), [Relay(member, go_back)])
        server.add_insecure_port(address)
        server.start()
        follower = archive.follow(address)
        follower.wait_for_log("took a base")
        follower.kill()
        assert os.listdir(archive.place + "/timelines") == ["0001"], follower.log_text()
        assert archive.spans() == [(1, "restorable", revision, revision)]


if __name__ == "__main__":
    leave(main(Tools(*sys.argv[1:4]), Archive(sys.argv[4])))
