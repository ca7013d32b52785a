"""Members come and go, with Debian's etcdctl at the controls."""

from harness.client import wait_same
from harness.cluster import Cluster, Member, debian_etcdctl, free_ports, http_get
from harness.load import Load
from harness.programs import etcdctl
from harness.waiting import PATIENCE_S, wait_for


class Joiner(Member):
    """A member that is added to a cluster that runs."""

    def args(self):
        args = super().args()
        args[args.index("--initial-cluster-state") + 1] = "existing"
        return args


class Seeded(Member):
    """A member that knows only what --join says: `seeds`, or else the first member of its cluster."""
    seeds = ()

    def args(self):
        args = super().args()
        for flag in ("--initial-cluster", "--initial-cluster-token", "--initial-cluster-state"):
            del args[args.index(flag):args.index(flag) + 2]
        return args + ["--join", ",".join(m.peer_url for m in self.seeds or self.cluster.members[:1])]


def ctl(member, *args):
    """(exit code, output, the error's text) of Debian's etcdctl."""
    done = etcdctl(debian_etcdctl(), member, "--dial-timeout=20s", "--command-timeout=20s", *args, status=None)
    errors = [line for line in done.stderr.splitlines() if line.startswith("Error: ")]
    return done.returncode, done.stdout.strip(), errors[-1][7:] if errors else ""


def ids(member):
    """Peer URL to (id in hex, name, is a learner), as the member lists them."""
    code, out, error = ctl(member, "member", "list")
    assert code == 0, error
    rows = [line.split(", ") for line in out.splitlines()]
    return {row[3]: (row[0], row[2], row[5] == "true") for row in rows}


def id_of(asked, member):
    return ids(asked)[member.peer_url][0]


def new_member(cluster, name, binary, kind=Joiner):
    return kind(cluster, name, binary, *free_ports(2))


def settled(call, what, done=lambda: False, timeout_s=2 * PATIENCE_S):
    """Retries what is refused while members have not been connected for long enough. What ended
    without an answer, as when its leader was killed, may have been done all the same."""
    def attempt():
        code, out, error = call()
        unknown = "timed out" in error or "deadline exceeded" in error
        assert code == 0 or unknown or error in (
            "there is no connection available",
            "etcdserver: unhealthy cluster",
            "etcdserver: re-configuration failed due to not enough started members",
            "etcdserver: can only promote a learner member which is in sync with leader"), error
        return code == 0 or (unknown and done())
    wait_for(attempt, what, timeout_s)


def add(cluster, asked, member, *flags):
    settled(lambda: ctl(asked, "member", "add", member.name, "--peer-urls", member.peer_url, *flags),
            "%s is added" % member.name, lambda: member.peer_url in ids(asked))
    cluster.members.append(member)


def remove(cluster, asked, member):
    gone = id_of(asked, member)
    settled(lambda: ctl(asked, "member", "remove", gone), "%s is removed" % member.name,
            lambda: member.peer_url not in ids(asked))
    cluster.members.remove(member)
    return gone


def add_learner(cluster, name, binary, *flags):
    """Adds a learner, and returns it unstarted. It will start with --join and the flags."""
    member = new_member(cluster, name, binary, Seeded)
    member.flags = list(flags)
    add(cluster, cluster.members[0], member, "--learner")
    return member


def wait_voter(member):
    wait_for(lambda: member.alive() and http_get("http://%s/readyz" % member.client)[0] == 200 and
             not member.metric("etcd_server_is_learner"), lambda: "%s votes\n%s" % (member.name, member.log_tail()))


def enable_users(member):
    """Turns authentication on, and returns the flag with which etcdctl logs in."""
    for words in ("user add root:secret", "user grant-role root root", "auth enable"):
        assert ctl(member, *words.split())[0] == 0
    return "--user=root:secret"


def mixed(base, joiner):
    """Two members of the one kind join one of the other, and go on without it."""
    with Cluster(base, 1) as cluster:
        first = cluster.members[0]
        load = Load(cluster.members, threads=1).start()
        for name in ("j0", "j1"):
            member = new_member(cluster, name, joiner)
            add(cluster, first, member)
            member.start()
            member.wait_healthy()
            wait_for(lambda: ids(first)[member.peer_url][1], "%s has started" % name)
        wait_same(cluster.members)
        remove(cluster, cluster.members[1], first)
        first.wait_exit(0)
        load.finish(cluster.members[0])
        wait_same(cluster.members)
        return load.done()
