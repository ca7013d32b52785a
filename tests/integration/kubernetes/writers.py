"""Clients that check a release while a story changes it."""
import itertools
import threading

from harness.client import OPTIONS, grpc, rpc
from harness.cluster import http_get

from release import wait

WRITE_TIMEOUT_S = 60


class Writers:
    """Two write through the Service. A third checks that each member that says it is ready has the first key."""

    def __init__(self, release, secret="etcd-root", holder="tls"):
        files = release.secret(secret)
        self.credentials = grpc.ssl_channel_credentials(files["ca.crt"], files[holder + ".key"], files[holder + ".crt"])
        self.release, self.service = release, release.get("services/etcd-client")["spec"]["clusterIP"]
        self.acknowledged, self.failures, self.checks = {}, [], 0
        self.numbers, self.stop = itertools.count(), threading.Event()
        self.threads = [threading.Thread(target=job, daemon=True) for job in (self.write, self.write, self.check_ready)]

    def channel(self, address):
        # A connection to a Pod that has just gone gets no answer, so an attempt must end soon.
        options = dict(OPTIONS) | {"grpc.min_reconnect_backoff_ms": 3000,
                                   "grpc.ssl_target_name_override": f"etcd-client.{self.release.namespace}.svc.cluster.local"}
        return grpc.secure_channel(address + ":2379", self.credentials, list(options.items()))

    def __enter__(self):
        self.release.ctl("put /app/first written")
        for thread in self.threads:
            thread.start()
        self.await_progress()
        return self

    def __exit__(self, failure, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()
        if failure:
            return
        assert self.checks
        for pod in self.release.pods().values():
            with self.channel(pod["status"]["podIP"]) as channel:
                found = rpc.KVStub(channel).Range(rpc.RangeRequest(key=b"/app/w/", range_end=b"/app/w0"), WRITE_TIMEOUT_S)
            lost = self.acknowledged.items() - {(kv.key, kv.mod_revision) for kv in found.kvs}
            assert not lost, (pod["metadata"]["name"], sorted(lost)[:10])

    def write(self):
        with self.channel(self.service) as channel:
            while not self.stop.wait(0.1):
                key = b"/app/w/%d" % next(self.numbers)
                try:
                    answer = rpc.KVStub(channel).Put(rpc.PutRequest(key=key), WRITE_TIMEOUT_S, wait_for_ready=True)
                    self.acknowledged[key] = answer.header.revision
                except grpc.RpcError as error:
                    self.failures.append(error.details())

    def check_ready(self):
        while not self.stop.wait(2):
            for address in filter(None, (pod["status"].get("podIP") for pod in self.release.pods().values())):
                if http_get(f"http://{address}:2381/readyz", 1)[0] != 200:
                    continue
                with self.channel(address) as channel:
                    try:
                        found = rpc.KVStub(channel).Range(rpc.RangeRequest(key=b"/app/first", serializable=True), 2)
                    except grpc.RpcError:
                        continue  # it has stopped meanwhile
                assert found.kvs, address + " is ready with an empty store"
                self.checks += 1

    def await_progress(self):
        count = len(self.acknowledged)
        wait(lambda: len(self.acknowledged) > count + 10, lambda: f"writes; the last failures: {self.failures[-3:]}")
