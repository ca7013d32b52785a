"""Incidents that an operator ends with `etcdctl recover` alone (rescuer.py). They are steps as in steps.py."""
import contextlib
import dataclasses
import shutil
import signal

from harness.client import b64, post

from audit import copy_tree
from deployment import Host
from rescuer import ADMIN, Rescuer
from steps import add_standby, remove

RESCUES = {}
NEW_HISTORIES = ("lost-quorum", "lost-site", "lost-data", "bad-data", "wrong-restore")


def rescue(function):
    return RESCUES.setdefault(function.__name__, function)


def recover(scene, expected, machine=ADMIN, flags="", unreachable=(), choose=None):
    for host in scene.site.members:
        host.may_exit(0)  # a member that has been removed, or forced out
    rescuer = Rescuer(scene.site, scene.rng if scene.is_interrupted else None)
    rescuer.unreachable, rescuer.choose = list(unreachable), choose
    advice = rescuer.recover(machine, flags)
    assert set(expected) <= set(rescuer.situations), rescuer.situations
    needless = set(rescuer.situations) & set(NEW_HISTORIES) - set(expected)
    assert not needless or rescuer.interruptions, rescuer.situations
    scene.ledger.history += sum(name in NEW_HISTORIES for name in rescuer.situations)
    return advice


@contextlib.contextmanager
def paused_archiver(site):
    site.archiver.process.send_signal(signal.SIGSTOP)
    yield
    site.archiver.process.send_signal(signal.SIGCONT)


def write_without(scene, host):
    """Returns once the archive has a write that the stopped host lacks."""
    site, key = scene.site, "/live/%d" % next(scene.site.numbers)
    site.until(lambda: site.put(host.others[0], key, "lost"))
    site.stop_writer()
    site.until(scene.ledger.archive_is_current)


@rescue
def rescue_stopped(scene):
    scene.site.halt(crashes=True)
    recover(scene, ["stopped"])


@rescue
def rescue_member(scene):
    """The write-ahead log is lost."""
    scene.host.halt(crashes=True)
    shutil.rmtree(scene.host.data / "wal")
    scene.site.write()
    kept = recover(scene, ["failed-member"])["set_aside"]
    assert any("member.replaced" in folder["path"] and folder["bytes"] for folder in kept), kept


@rescue
def rescue_quorum(scene):
    """The survivor has missed the last writes, which only the archive has."""
    survivor = scene.host
    survivor.halt()
    write_without(scene, survivor)
    for host in survivor.others:
        host.set_aside(crashes=True)
    survivor.start()
    recover(scene, ["lost-quorum", "lost-writes", "few-members"], unreachable=survivor.others)


@rescue
def rescue_site(scene):
    """The first site is cut off for a while, and its disks have writes that neither the standby nor the archive has. The
    host that returns last has an older state of them, with a key that was deleted afterwards."""
    site, late, standby = scene.site, scene.host, Host(scene.site, "standby%d" % next(scene.site.numbers))
    first_site = [*late.others, late]
    site.members.append(standby)
    add_standby(dataclasses.replace(scene, host=standby))
    standby.flags.append("--learner-role=replica")
    with paused_archiver(site):
        standby.halt()
        site.until(lambda: late.call("kv/put", key=b64("/job"), value=b64("done soon")))
        late.halt()
        site.until(lambda: first_site[0].call("kv/deleterange", key=b64("/job")))
        site.until(lambda: site.put(first_site[0], "/live/%d" % next(site.numbers), "lost"))
        site.halt(crashes=True)
        standby.start()
    recover(scene, ["lost-site", "lost-writes"], standby.name, unreachable=first_site)
    recover(scene, ["failed-member"], late.name)
    remove(site, standby, late)
    site.members.remove(standby)
    for host in site.members:
        host.flags = ["--join", ",".join(other.peer_url for other in host.others)]


@rescue
def rescue_all(scene):
    site = scene.site
    site.stop_writer()
    site.until(scene.ledger.archive_is_current)
    for host in site.members:
        host.set_aside(crashes=True)
    scene.ledger.go_back(site.acknowledged)
    recover(scene, ["lost-data"], unreachable=site.members)


@rescue
def rescue_moment(scene):
    """The operator goes back too far, and undoes that."""
    site = scene.site
    site.stop_writer()
    present = site.acknowledged
    scene.ledger.go_back(scene.moment.contents)
    recover(scene, ["bad-data"], flags="--from %s" % scene.moment.nightly)
    scene.ledger.check_members()
    scene.ledger.go_back(present)
    recover(scene, ["wrong-restore"], flags="--before-restore")


@rescue
def rescue_keys(scene):
    """Other clients write on."""
    site = scene.site
    site.write()
    site.until(scene.ledger.archive_is_current)
    before = scene.ledger.now()
    revision = scene.host.call("kv/put", key=b64("/app/config"), value=b64("bad"))["header"]["revision"]
    site.run("etcdctl", "compact", revision)
    recover(scene, ["bad-data"], flags="--time %s --keys /app/" % before)


@rescue
def rescue_rollback(scene):
    """Two hosts return with disks from before the last writes, while the third is stopped."""
    site, images = scene.site, {}
    for host in scene.host.others:
        host.halt()
        copy_tree(host.data, images.setdefault(host, site.new_path("image")))
        host.start().wait_ready()
    site.write()
    site.stop_writer()
    scene.host.header()
    site.halt()
    for host, image in images.items():
        host.set_aside()
        image.rename(host.data)
    recover(scene, ["stopped"], scene.host.others[0].name)


@rescue
def rescue_split(scene):
    """Two hosts have started without their disks while the third was down, and a client has written there."""
    site, kept = scene.site, scene.host
    site.stop_writer()
    kept.header()
    site.until(scene.ledger.archive_is_current)
    with paused_archiver(site):
        site.halt()
        for host in kept.others:
            host.set_aside()
            host.flags = []
            host.start()
        site.until(lambda: post(kept.others[0], "kv/put", {"key": b64("/stray"), "value": b64("write")}))
        kept.start()
        recover(scene, ["split-brain", "lost-quorum"], kept.name,
                choose=lambda answers: next(answer for answer in answers if kept.name in answer["text"]))
