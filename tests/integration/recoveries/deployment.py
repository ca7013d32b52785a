"""Three members with users, an archiver and nightly backups, and clients that record what was acknowledged."""
import base64
import http.client
import itertools
import os
import re
import threading
import time
from concurrent import futures
from pathlib import Path

from harness.archives import Archive
from harness.certificates import make_certificates, tls_flags
from harness.client import b64, post, try_post
from harness.cluster import Cluster, Member, free_ports, http_get
from harness.faults import Orders
from harness.programs import run
from harness.waiting import PATIENCE_S

from contents import Contents

NOT_YET = (AssertionError, OSError, http.client.HTTPException)
POLL_S, RESTART_S, WRITE_PAUSE_S = 0.15, 1, 0.05
LEASE_S = 1000000


def plain(text):
    return base64.b64decode(text).decode()


class Host(Member):
    def __init__(self, site, name):
        super().__init__(site, name, site.program("etcd"), *free_ports(2))
        self.move_to(self.peer_url.replace("http:", "https:"))
        self.environment = site.clock.environment
        self.data = Path(self.dir, "member")
        self.login, self.began, self.is_enabled = "", 0, False
        self.may_exit(1)

    @property
    def others(self):
        return [host for host in self.cluster.members if host is not self]

    def move_to(self, url):
        self.peer_url = self.listen_peer_url = url

    def start(self):
        self.began, self.is_enabled = time.monotonic(), True
        return super().start()

    def halt(self, crashes=False):
        self.is_enabled = False
        if self.alive():
            self.kill() if crashes else self.stop()

    def set_aside(self, crashes=False):
        """Stops the member, and returns the folder to which its data has gone."""
        self.halt(crashes)
        return self.data.rename(self.cluster.new_path("old"))

    def call(self, path, **body):
        status, answer = try_post(self, path, body, {"Authorization": self.login} if self.login else {})
        if status != 200 and re.search("token|user name|auth store", str(answer)):
            self.login = post(self, "auth/authenticate", {"name": "root", "password": "pw"})["token"]
            return post(self, path, body, {"Authorization": self.login})
        assert status == 200, (self.name, path, answer)
        return answer

    def contents(self):
        found = self.call("kv/range", key=b64("\0"), range_end=b64("\0")).get("kvs", [])
        return Contents({plain(kv["key"]): (plain(kv["value"]), int(kv.get("lease", 0))) for kv in found},
                        set(self.call("auth/user/list")["users"]),
                        {int(lease["ID"]) for lease in self.call("lease/leases").get("leases", [])},
                        self.call("auth/status").get("enabled", False))

    def header(self):
        return self.cluster.until(lambda: self.call("kv/range", key=b64("none")))["header"]

    def wait_ready(self):
        def is_ready():
            status, text = http_get("http://%s/readyz" % self.client)
            assert status == 200, "%s is not ready: %s" % (self.name, text)
        self.cluster.until(is_ready)
        self.header()


class Deployment(Cluster):
    def __init__(self, etcd, disk_fault):
        super().__init__(etcd, 0)
        self.programs, self.numbers = os.path.dirname(etcd), itertools.count(1)
        peer_tls = [flag for flag in tls_flags(make_certificates(self.program("etcdutl"))) if "--peer-" in flag]
        self.flags = [*peer_tls, "--peer-client-cert-auth", "--bcrypt-cost=4"]
        self.faults = Orders(os.path.join(self.dir, "faults"), disk_fault, "")
        self.clock = self.faults.clock
        self.members = [Host(self, "etcd%d" % number) for number in (1, 2, 3)]
        self.environment = self.clock.environment | {"ETCDCTL_USER": "root:pw"}
        self.archive, self.archiver = Archive(self.program("etcd-backup"), environment=self.environment), None
        self.nightly, self.state = Path(self.dir, "nightly"), Path(self.dir, "state")
        self.acknowledged, self.unanswered = Contents({}, {"root"}, set()), set()
        self.highest_revision, self.writer, self.writer_stops = 0, None, threading.Event()

    def start(self):
        first = super().start().members[0]
        post(first, "auth/user/add", {"name": "root", "password": "pw"})
        post(first, "auth/role/add", {"name": "root"})
        post(first, "auth/user/grant", {"user": "root", "role": "root"})
        post(first, "auth/enable")
        self.state.mkdir()
        self.restart_archiver()
        return self

    def stop(self):
        self.stop_writer()
        if self.archiver:
            self.archiver.kill()
        super().stop()

    def program(self, name):
        return os.path.join(self.programs, name)

    def new_path(self, name):
        return Path(self.dir, "%s%d" % (name, next(self.numbers)))

    def running(self):
        return [host for host in self.members if host.is_enabled]

    def variables(self):
        return self.environment | {"ETCDCTL_ENDPOINTS": ",".join(host.client for host in self.running() or self.members),
                                   "BACKUP_DIR": str(self.nightly), "TMPDIR": self.dir}

    def run(self, program, *words, **more):
        """Returns all that the program has said."""
        done = run(self.program(program), *words, environment=self.variables(), **more)
        return done.stdout + done.stderr

    def until(self, attempt, timeout_s=2 * PATIENCE_S):
        """Repeats the attempt while it raises. Meanwhile members that have failed are started again, as by systemd."""
        end = time.monotonic() + timeout_s
        while True:
            for host in self.running():
                if not host.alive() and time.monotonic() > host.began + RESTART_S:
                    host.start()
            try:
                return attempt()
            except NOT_YET:
                if time.monotonic() > end:
                    raise
            time.sleep(POLL_S)

    def meanwhile(self, act):
        """Returns what the act returns. It runs once, while members that have failed are started again."""
        def has_ended():
            assert not futures.wait([running], POLL_S).not_done
        with futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(act)
            self.until(has_ended, 3 * PATIENCE_S)
        return running.result()

    def restart_archiver(self, programs=None):
        if self.archiver:
            self.archiver.stop()
        self.archivers_users = 0  # added since its start
        self.archive.program = os.path.join(programs or self.programs, "etcd-backup")
        self.archiver = self.archive.follow(self.endpoints(), "--interval=200ms", "--check-interval=2s",
                                            "--command-timeout=5s", "--state-dir=%s" % self.state)
        self.archive.program = self.program("etcd-backup")
        self.until(lambda: self.archiver_metrics()["healthy"])

    def archiver_metrics(self):
        status, text = http_get("http://%s/metrics" % self.archiver.address)
        assert status == 200, text
        return {name: float(value) for name, value in re.findall(r"\ncoracle_archive_(\S+) (\S+)", text)}

    def halt(self, crashes=False):
        """Clients write until the quorum is gone."""
        for host in self.members:
            host.halt(crashes)
        self.stop_writer()

    def start_all(self):
        for host in self.members:
            host.start()

    def put(self, host, key, value, lease=0):
        revision = int(host.call("kv/put", key=b64(key), value=b64(value), lease=lease)["header"]["revision"])
        self.acknowledged.keys[key], self.highest_revision = (value, lease), max(self.highest_revision, revision)
        return revision

    def write_through(self, host):
        number, lease = next(self.numbers), int(self.until(lambda: host.call("lease/grant", TTL=LEASE_S))["ID"])
        self.until(lambda: self.put(host, "/app/%d" % number, "new"))
        self.until(lambda: self.put(host, "/app/lock%d" % number, "held", lease))
        self.until(lambda: self.put(host, "/app/config", str(number)))

    def write(self):
        for host in self.running():
            self.write_through(host)
        key = min(list(self.acknowledged.keys))
        self.until(lambda: self.running()[0].call("kv/deleterange", key=b64(key)))
        del self.acknowledged.keys[key]

    def start_writer(self):
        def write():
            for host in itertools.cycle(self.members):
                key = "/live/%d" % next(self.numbers)
                try:
                    self.put(host, key, "live")
                except NOT_YET:
                    self.unanswered.add(key)
                if self.writer_stops.wait(WRITE_PAUSE_S):
                    return
        self.writer_stops.clear()
        self.writer = threading.Thread(target=write)
        self.writer.start()

    def stop_writer(self):
        self.writer_stops.set()
        if self.writer:
            self.writer.join()
