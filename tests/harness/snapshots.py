"""Saves snapshots with the tools, and starts clusters from them."""
import json

from harness.cluster import Cluster, debian_etcdctl
from harness.programs import run

SAVE_S_MAX = 600  # etcdctl saves at a low priority, so a large store takes long beside other tests


class Tools:
    """One side's programs."""

    def __init__(self, etcd, ctl, utl):
        self.etcd, self.ctl, self.utl = etcd, ctl, utl

    def __call__(self, tool, *args, fails=False, **more):
        done = run(tool, *args, status=None, environment={"ETCDCTL_API": "3"}, **more)
        if (done.returncode != 0) != fails:
            raise AssertionError("%s %s: %d\n%s%s" % (
                tool, args, done.returncode, done.stdout, done.stderr))
        return done.stdout if not fails else (done.returncode, done.stderr)

    def at(self, member, *args, timeout_s=60):
        return self(self.ctl, "--endpoints", member.client, "--dial-timeout=60s", "--command-timeout=%ds" % timeout_s,
                    *args, timeout_s=2 * timeout_s)

    def save(self, member, path):
        self.at(member, "snapshot", "save", path, timeout_s=SAVE_S_MAX)
        return path

    def status(self, path):
        return json.loads(self(self.utl, "snapshot", "status", path, "-w", "json"))

    def unbumped(self):
        """The flags with which a restore keeps the revision and the token."""
        return [] if self.utl == debian_etcdctl() else ["--bump-revision=0"]

    def restore(self, path, directory, name, cluster, url, *more):
        """Without a bump, unless `more` has one."""
        self(self.utl, "snapshot", "restore", path, "--data-dir", directory, "--name", name,
             "--initial-cluster", cluster, "--initial-advertise-peer-urls", url,
             "--initial-cluster-token", "restored", *self.unbumped(), *more)


class Restored(Cluster):
    """A cluster whose members' directories are restored before they start."""

    def __init__(self, tools, snapshot, members=1, more=()):
        super().__init__(tools.etcd, members, token="restored")
        for m in self.members:
            tools.restore(snapshot, m.dir, m.name, self.initial_cluster(), m.peer_url, *more)
