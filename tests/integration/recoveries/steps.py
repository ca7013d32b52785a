"""The manual's recoveries. A client writes through all members when a step begins, and until the step stops it."""
import dataclasses
import json
import os
import random
import re
import shlex
import shutil
import signal
import subprocess

from harness import foreign
from harness.archives import moment_between
from harness.client import b64
from harness.cluster import free_ports
from harness.faults import KILLS_BEFORE
from harness.origins import OTHER_HISTORY
from harness.programs import Live, clean_environment, run
from harness.waiting import wait_for

from audit import Ledger, Moment, copy_tree
from deployment import Deployment, Host

STEPS = {}
# Only these may give a revision out twice, so that a Bystander is misled.
REUSE_REVISIONS = {"unbumped", "revert_all", "put_back"}
DEFAULT_BUMP = 10**9


@dataclasses.dataclass
class Scene:
    site: Deployment
    ledger: Ledger
    rng: random.Random
    host: Host  # the victim or the survivor
    moment: Moment  # to go back to
    is_far: bool
    is_interrupted: bool  # members crash instead of stopping, and the step's main act is killed and repeated


def step(function):
    return STEPS.setdefault(function.__name__, function)


def start(scene, host):
    if scene.is_interrupted:
        since = host.log_size()
        host.start()
        lines = scene.rng.randrange(1, 8)
        wait_for(lambda: len(host.log_lines(since=since)) >= lines or not host.alive() or
                 host.log_lines("wait", since=since), "its start has begun")
        host.halt(crashes=True)
    host.start()


# ── Restores ─────────────────────────────────────────────────────────────────────────────────────────────────────────

def restore_host(scene, host, program, *words, **more):
    site = scene.site
    words = [*words, "--data-dir", host.dir, "--name", host.name, "--initial-cluster", site.initial_cluster(),
             "--initial-advertise-peer-urls", host.peer_url]
    if scene.is_interrupted and host is scene.host:
        site.faults.strike("renameat", KILLS_BEFORE, spare=scene.rng.randrange(3))
        done = subprocess.run([site.program(program), *words], env=clean_environment(**site.faults.environment),
                              capture_output=True, text=True)
        assert done.returncode == -signal.SIGKILL or "given out twice" in done.stderr, done
    return site.run(program, *words, **more)


def set_all_aside(scene):
    site = scene.site
    site.halt(scene.is_interrupted)
    scene.ledger.salvage_newest([[site.new_path("salvaged"), "--data-dir", host.set_aside(), "--replay-wal"]
                                 for host in site.members])


def restore_all(scene, file, contents, *flags):
    """Into empty directories, with a new token, which the settings do not get."""
    scene.ledger.go_back(contents)
    for host in scene.site.members:
        restore_host(scene, host, "etcdutl", "snapshot", "restore", file, *flags,
                     "--initial-cluster-token=restored-%d" % scene.ledger.history)
    scene.site.start_all()


def bump_beyond_all(scene):
    """The default is too little for empty directories once the revision has jumped."""
    if scene.site.highest_revision < DEFAULT_BUMP:
        return []
    return ["--bump-revision=%d" % (scene.site.highest_revision + DEFAULT_BUMP)]


@step
def restore(scene):
    set_all_aside(scene)
    restore_all(scene, scene.moment.nightly, scene.moment.contents, *bump_beyond_all(scene))


@step
def unbumped(scene):
    set_all_aside(scene)
    restore_all(scene, scene.moment.nightly, scene.moment.contents, "--bump-revision=0")


@step
def pitr(scene):
    archive = scene.site.archive
    set_all_aside(scene)
    done = scene.ledger.snapshot_of_archive("--time=" + scene.moment.time, "--old-users")
    advice = re.findall(r"--bump-revision \d+ --mark-compacted", done.stdout + done.stderr)
    restore_all(scene, archive.output, scene.moment.contents, *"".join(advice).split())


def restore_by_shortcut(scene, file, contents):
    """The manual's command. If a host refuses its bump, all get the flags that it has printed."""
    def restore_each(*flags):
        return [restore_host(scene, host, "etcdctl", "restore", "--config=/dev/null", "--set-aside", "--backup-dir", file,
                             *flags, status=None) for host in site.members]
    site = scene.site
    site.halt(scene.is_interrupted)
    said = restore_each("--initial-cluster-token", site.token)
    if refusals := [text for text in said if "given out twice" in text]:
        again = restore_each(*re.search(r"--initial-cluster-token \S+ --bump-revision \d+", refusals[0])[0].split())
        said = [second if first in refusals else first for first, second in zip(said, again)]
    scene.ledger.salvage_newest([shlex.split(re.search("etcdutl snapshot salvage (.*)", text)[1]) for text in said])
    scene.ledger.go_back(contents)
    site.start_all()


@step
def shortcut(scene):
    restore_by_shortcut(scene, scene.moment.nightly, scene.moment.contents)


def state_to_return_to(scene):
    """From before the last restore, or before the last two."""
    ledger = scene.ledger
    if not ledger.replaced:
        restore(scene)
        ledger.check()
    return ledger.replaced[-2:][0 if scene.is_far else -1]


@step
def undo(scene):
    wanted = state_to_return_to(scene)
    restore_by_shortcut(scene, wanted.snapshot, wanted.contents)


@step
def salvage(scene):
    """From a store that has all writes, and has lost its log."""
    site, file = scene.site, scene.site.new_path("salvaged")
    site.stop_writer()
    scene.host.header()
    site.halt()
    shutil.rmtree(scene.host.data / "wal")
    site.run("etcdutl", "snapshot", "salvage", file, "--data-dir", scene.host.dir)
    for host in site.members:
        host.set_aside()
    restore_all(scene, file, site.acknowledged, *bump_beyond_all(scene))


@step
def undelete(scene):
    """From the history, and then from the archive after a compaction."""
    def delete():
        return scene.host.call("kv/deleterange", key=b64("/app/"), range_end=b64("/app0"))["header"]["revision"]
    site, before = scene.site, moment_between(scene.site.clock.shift_ns)
    site.run("etcdctl", "undelete", "/app/", "--prefix", "--rev", delete(), "--apply")
    site.stop_writer()
    scene.ledger.check_members()
    revision = delete()
    site.until(scene.ledger.archive_is_current)
    site.run("etcdctl", "compact", revision, "--physical")
    scene.ledger.snapshot_of_archive("--time=" + before)
    site.run("etcdctl", "undelete", "/app/", "--prefix", "--from", site.archive.output, "--apply")


# ── Members ──────────────────────────────────────────────────────────────────────────────────────────────────────────

def regrow(scene):
    site, survivor = scene.site, scene.host
    site.write()
    for host in survivor.others:
        host.flags = ["--join", survivor.peer_url]
        site.until(lambda host=host: survivor.call("cluster/member/add", peerURLs=[host.peer_url], isLearner=True))
        start(scene, host)


@step
def force(scene):
    site, survivor = scene.site, scene.host
    site.stop_writer()
    survivor.header()
    for lost in survivor.others:
        lost.set_aside(crashes=True)
    survivor.halt(scene.is_interrupted)
    (survivor.data / "forced").unlink(missing_ok=True)  # as the manual says for a second loss
    survivor.flags.append("--force-new-cluster")
    start(scene, survivor)
    survivor.flags.pop()
    scene.ledger.history += 1
    site.start_writer()
    regrow(scene)


def remove(site, host, asked):
    def attempt():
        if any(member["ID"] == member_id for member in asked.call("cluster/member/list")["members"]):
            asked.call("cluster/member/remove", ID=member_id)
    member_id, host.is_enabled = host.header()["member_id"], False
    host.process.expected.add(0)
    site.until(attempt)
    host.set_aside()


@step
def shrink(scene):
    for other in scene.host.others:
        remove(scene.site, other, scene.host)
    regrow(scene)


@step
def replace(scene):
    def command():
        variables = site.variables()
        return Live(site.program("etcdctl"), variables.pop("ETCDCTL_ENDPOINTS"), ["member", "replace", host.name], variables)

    def has_reached(goal):
        nonlocal replacing
        said = replacing.text() + replacing.errors()
        if replacing.process.poll():  # the others must have been connected for some seconds
            replacing = command()
        assert goal(), said

    site, host = scene.site, scene.host
    old_id = host.header()["member_id"]
    host.set_aside(scene.is_interrupted)
    site.write()
    replacing = command()
    site.until(lambda: has_reached(lambda: any(member["peerURLs"] == [host.peer_url] and member["ID"] != old_id
                                               for member in host.others[0].call("cluster/member/list")["members"])))
    if scene.is_interrupted:
        replacing.end(signal.SIGKILL)
        replacing = command()
        wait_for(lambda: replacing.text() or replacing.errors(), "the second command goes on")
    host.flags = ["--join", ",".join(other.peer_url for other in host.others)]
    host.start()
    site.until(lambda: has_reached(lambda: replacing.process.poll() == 0))


@step
def repair(scene):
    scene.host.set_aside(scene.is_interrupted)
    scene.site.write()
    scene.host.flags.append("--auto-repair=all")
    start(scene, scene.host)


@step
def lose_store(scene):
    scene.host.halt(scene.is_interrupted)
    shutil.rmtree(scene.host.data / "store")
    scene.site.write()
    start(scene, scene.host)


@step
def move(scene):
    site, host = scene.site, scene.host
    host.halt(scene.is_interrupted)
    host.move_to("https://127.0.0.1:%d" % free_ports(1)[0])
    site.until(lambda: site.run("etcdctl", "member", "update", host.name, "--peer-urls", host.peer_url))
    start(scene, host)


@step
def unmounted(scene):
    """The two other hosts boot without their data disks, which are mounted a little later."""
    disks = {host: host.set_aside(scene.is_interrupted) for host in scene.host.others}
    for host in disks:
        since = host.log_size()
        host.start()
        wait_for(lambda host=host, since=since: not host.alive() or (host.data / "wal").exists() or
                 host.log_lines("wait", since=since), host.log_tail)
        assert not (host.data / "wal").exists(), host.name + " has bootstrapped an empty cluster"
    for host, disk in disks.items():
        host.halt()
        shutil.rmtree(host.data, ignore_errors=True)
        disk.rename(host.data)
    for host in disks:
        host.start()


# ── A standby ────────────────────────────────────────────────────────────────────────────────────────────────────────

def add_standby(scene):
    site, standby = scene.site, scene.host
    seeds = ["--join", ",".join(host.peer_url for host in standby.others)]
    standby.flags = [*seeds, "--learner-role=replica"]
    site.until(lambda: standby.others[0].call("cluster/member/add", peerURLs=[standby.peer_url], isLearner=True))
    start(scene, standby)
    standby.wait_ready()
    site.write()
    standby.header()
    standby.flags = seeds


def make_cluster_of_standby(scene):
    """The runbook's command, which an operator runs again if it was interrupted."""
    site, standby = scene.site, scene.host
    command = [site.program("etcd"), "force", "--without=" + ",".join(host.name for host in standby.others), "--",
               *standby.args()[1:]]
    if scene.is_interrupted:
        site.faults.strike("renameat", KILLS_BEFORE, spare=scene.rng.randrange(5))
        run(*command, environment=site.faults.environment, status=-signal.SIGKILL)
    run(*command, environment=site.clock.environment)
    start(scene, standby)


def take_over(scene):
    """The standby misses the first site's last writes, which come back from that site's disks."""
    def salvage_newest(folders):
        lines = "".join("%s %s" % (folder, site.run("etcdutl", "identity", "--data-dir", folder)) for folder in folders)
        newest = run(site.program("etcdutl"), "newest", stdin=lines).stdout.strip()
        site.run("etcdutl", "snapshot", "salvage", newest + "/lost.db", "--data-dir", newest, "--replay-wal")
        return newest + "/lost.db"
    site, standby = scene.site, scene.host
    add_standby(scene)
    standby.halt(scene.is_interrupted)
    key = "/live/%d" % next(site.numbers)
    site.until(lambda: site.put(standby.others[0], key, "lost"))
    site.stop_writer()
    revision = int(standby.others[0].header()["revision"])
    folders = [host.set_aside(crashes=True) for host in standby.others]
    make_cluster_of_standby(scene)
    scene.ledger.go_back(site.acknowledged)
    assert int(standby.header()["revision"]) > revision and key not in standby.contents().keys
    revert = ["etcdctl", "revert", "/live/", "--prefix", "--from", salvage_newest(folders), "--lost-writes"]
    site.run(*revert, "--seen", json.loads(site.run(*revert, "-w", "json"))["seen"], "--apply")
    site.start_writer()
    regrow(scene)


@step
def takeover(scene):
    """One host becomes the standby, and the two others then stand for the new hosts of its site."""
    remove(scene.site, scene.host, scene.host.others[0])
    take_over(scene)


@step
def go_back(scene):
    """A fourth host takes over. The three join it, and it leaves."""
    site, standby = scene.site, Host(scene.site, "standby%d" % next(scene.site.numbers))
    site.members.append(standby)
    take_over(dataclasses.replace(scene, host=standby))
    for host in standby.others:
        host.wait_ready()
    remove(site, standby, scene.host)
    site.members.remove(standby)
    for host in site.members:
        host.flags = ["--join", ",".join(other.peer_url for other in host.others)]


# ── Disks that go back ───────────────────────────────────────────────────────────────────────────────────────────────

@step
def revert_one(scene):
    """An image of another member or history cannot catch up. It must do no harm until the runbook replaces it."""
    site, host, image = scene.site, scene.host, scene.moment.images[scene.host]
    fits = (host.header()["member_id"], scene.ledger.history) == (image.member_id, scene.moment.history)
    host.set_aside(scene.is_interrupted)
    site.write()
    copy_tree(image.data, host.data)
    since = host.log_size()
    host.start()
    if fits:
        site.until(lambda: host.log_lines(OTHER_HISTORY, since=since) or host.contents())
        assert not host.log_lines(OTHER_HISTORY, since=since), "a false split brain"
        return
    host.process.expected.add(0)
    wait_for(lambda: not host.alive() or host.log_lines("remote-", since=since) or host.healthy(), host.log_tail)
    for other in host.others:
        site.write_through(other)
    repair(scene)


def revert_all_to(scene, state):
    set_all_aside(scene)
    for host, image in state.images.items():
        copy_tree(image.data, host.data)
        (host.data / "undo.db").unlink(missing_ok=True)  # the ledger has salvaged it into that folder
        host.move_to(image.peer_url)
        host.flags = list(image.flags)
    scene.ledger.go_back(state.contents)
    scene.ledger.returns += 1
    scene.site.start_all()


@step
def revert_all(scene):
    revert_all_to(scene, scene.moment)


@step
def put_back(scene):
    """Undoes a restore with the old directories."""
    revert_all_to(scene, state_to_return_to(scene))


# ── Other programs ───────────────────────────────────────────────────────────────────────────────────────────────────

def roll(scene, binary, is_etcd=False):
    site = scene.site
    for host in scene.host, *scene.host.others:
        site.until(lambda host=host: site.run("etcdctl", "member", "can-stop", host.name))
        host.halt(scene.is_interrupted)
        if is_etcd:
            site.run("etcdutl", "export", "--data-dir", host.dir)
            host.flags = []
        host.binary = binary
        host.start().wait_ready()
        site.write()


@step
def etcd(scene):
    roll(scene, foreign.etcd("3.7"), is_etcd=True)
    roll(scene, scene.site.program("etcd"))


@step
def restore_beside_etcd(scene):
    """etcd's tool restores one host, with the flags that ours has printed. That host runs etcd for a while."""
    site, host, file = scene.site, scene.host, scene.moment.nightly
    set_all_aside(scene)
    scene.ledger.go_back(scene.moment.contents)
    said, _ = (restore_host(scene, other, "etcdutl", "snapshot", "restore", file, *bump_beyond_all(scene),
                            "--initial-cluster-token=restored-%d" % scene.ledger.history) for other in host.others)
    if os.path.exists(host.dir):
        os.rename(host.dir, site.new_path("old"))  # that tool takes no directory with earlier restores in it
    printed = re.search("^  (--initial-cluster .*)", said, re.MULTILINE)[1]
    run(foreign.program("etcdutl-3.7"), "snapshot", "restore", file, "--data-dir", host.dir, "--name", host.name,
        "--initial-advertise-peer-urls", host.peer_url, *shlex.split(printed))
    host.binary, host.flags = foreign.etcd("3.7"), []
    host.login = ""  # etcd would wait for the index in a token of the old log
    site.start_all()
    for member in site.members:
        member.wait_ready()
    site.write()
    host.halt(scene.is_interrupted)
    host.binary = site.program("etcd")
    start(scene, host)


@step
def previous_release(scene):
    for programs in foreign.program(foreign.PREVIOUS), scene.site.programs:
        scene.site.restart_archiver(programs)
        roll(scene, os.path.join(programs, "etcd"))


@step
def restart(scene):
    scene.host.halt(crashes=True)
    scene.site.halt(scene.is_interrupted)
    scene.site.start_all()
    scene.site.restart_archiver()
