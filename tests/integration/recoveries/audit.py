"""The ledger of a play: its earlier moments, the states that recoveries have replaced, and what must hold after a step."""
import copy
import dataclasses
import os
import re
import shutil
import signal
from pathlib import Path

from harness.archives import moment_between
from harness.origins import freeze
from harness.programs import run

from contents import Contents, contents_of


class AlternationError(Exception):
    """The archive stays red until an operator moves a timeline away."""


def copy_tree(source, target):
    run("cp", "-a", "--sparse=always", source, target)


@dataclasses.dataclass
class Image:
    """Of one host."""
    data: Path
    peer_url: str
    flags: list
    member_id: str = ""


@dataclasses.dataclass
class Moment:
    contents: Contents
    history: int
    time: str
    nightly: Path  # a copy of that snapshot
    images: dict


@dataclasses.dataclass
class Replaced:
    contents: Contents
    snapshot: Path  # salvaged from the folders that were set aside
    images: dict  # those folders


class Ledger:
    def __init__(self, site):
        self.site, self.moments, self.replaced = site, [], []
        self.history = 0  # counts the steps after which the cluster holds another history
        self.returns = 0  # counts the steps that have put old directories back
        self.last_nightlies = []  # before each step that went back
        self.has_reused_revisions = False

    def check_file(self, path, wanted, what):
        contents_of(path).check(what, wanted, self.site.unanswered)

    def go_back(self, contents):
        self.history += 1
        self.site.acknowledged = copy.deepcopy(contents)
        self.last_nightlies.append(self.moments[-1].nightly)

    def salvage_newest(self, commands):
        """Each host's command begins with FILE --data-dir FOLDER. The newest file must hold every acknowledged write."""
        def end_of(command):
            said = self.site.run("etcdutl", "snapshot", "salvage", *command)
            return [int(number) for number in re.search(r"term (\d+), entry (\d+)", said).groups()]
        newest = max(commands, key=end_of)[0]
        self.check_file(newest, self.site.acknowledged, "the data that was set aside")
        images = {host: Image(command[2], host.peer_url, list(host.flags)) for host, command in zip(self.site.members, commands)}
        self.replaced.append(Replaced(self.site.acknowledged, shutil.copy(newest, self.site.new_path("undo")), images))

    def now(self):
        return moment_between(self.site.clock.shift_ns)

    def keep_moment(self):
        site = self.site
        site.write()
        site.until(self.archive_is_current)
        time, images = self.now(), {}
        site.run("etcd-backup", "nightly", "--config=/dev/null")
        nightly = shutil.copy(max(site.nightly.glob("*.db"), key=os.path.getmtime), site.new_path("nightly"))
        self.check_file(nightly, site.acknowledged, "the nightly snapshot")
        for host in site.members:
            images[host] = Image(site.new_path("image"), host.peer_url, list(host.flags), host.header()["member_id"])
            freeze(host)
            copy_tree(host.data, images[host].data)
            host.signal(signal.SIGCONT)
        self.moments.append(Moment(copy.deepcopy(site.acknowledged), self.history, time, nightly, images))

    def view_of(self, host):
        hashed, members = host.call("maintenance/hashkv"), host.call("cluster/member/list")["members"]
        listed = sorted((member.get("name", ""), member["peerURLs"], member.get("isLearner")) for member in members)
        assert listed == [(it.name, [it.peer_url], None) for it in self.site.members], (host.name, members)
        history = host.call("coracle/history").get("id")
        assert history, host.name + " has no history ID"
        return hashed["header"]["revision"], hashed["hash"], host.call("auth/status")["authRevision"], history

    def check_members(self):
        def agree():
            views = {self.view_of(host) for host in site.members}
            assert len(views) == 1, "members differ in revision, hash, auth revision or history: %s" % views
        site = self.site
        for host in site.members:
            host.wait_ready()
            site.until(host.contents).check(host.name, site.acknowledged, site.unanswered)
        site.until(agree)

    def archive_is_current(self):
        seen, revision = self.site.archiver_metrics(), int(self.site.running()[0].header()["revision"])
        assert seen["revision"] == revision and seen["age_seconds"] < 1, (revision, seen)

    def nothing_is_red(self):
        for host in self.site.members:
            listed = [name for name, count in host.metrics().items()
                      if name.startswith("coracle_problems") and count and "slow" not in name]
            assert not listed + host.call("maintenance/alarm").get("alarms", []), (host.name, listed)
        seen = self.site.archiver_metrics()
        assert seen["healthy"] and not any(seen.get(name) for name in ("faults_total", "lost_seconds", "past_drill_failed")), seen

    def snapshot_of_archive(self, *flags, status=0):
        """Names the timeline if the program asks for that after a return to old directories."""
        archive = self.site.archive
        done = archive.run("snapshot", archive.output, *flags, status=None)
        asked = re.search(r"Error: timeline (\d+) .* continues the data", done.stderr) or re.search(
            r"and timeline (\d+) .* may both cover", done.stderr)
        if asked and self.returns:
            named = archive.run("snapshot", archive.output, *flags, "--timeline=" + asked[1])
            named.stderr = done.stderr + named.stderr
            return named
        assert status in (None, done.returncode), done
        return done

    def check_archive(self, went_back):
        site, archive = self.site, self.site.archive
        done = self.snapshot_of_archive(status=None)
        if done.returncode:
            assert "reaches a higher revision" in done.stderr or "may hold writes" in done.stderr, done
        else:
            self.check_file(archive.output, site.acknowledged, "the archive's present")
        assert not went_back or "--timeline" in done.stderr, "the replaced timeline is not named: " + done.stderr
        for number, moment in enumerate(self.moments):
            # Each new user has had its base, and a merged hour does not tell when within it users have changed.
            self.snapshot_of_archive("--time=" + moment.time, "--old-users")
            self.check_file(archive.output, moment.contents, "the archive's moment %d" % number)
        archive.run("verify")
        site.run("etcd-backup", "drill", archive.place, "--wait=60s")
        assert len(os.listdir(archive.place + "/timelines")) <= self.history + 1, "a needless timeline"

    def is_in_timeline(self, moment, number):
        archive = self.site.archive
        if archive.run("snapshot", archive.output, "--time=" + moment.time, "--timeline=%d" % number, "--old-users",
                       status=None).returncode:
            return False
        try:
            self.check_file(archive.output, moment.contents, "the archive's moment")
        except AssertionError:
            return False
        return True

    def check_alternation(self):
        """The limit: two timelines that old directories have continued in turn look like two clusters. No moment is lost."""
        if self.returns < 2 or "went on after" not in self.site.archive.run("verify", status=None).stderr:
            return
        assert "--timeline" in self.site.archive.refusal()
        numbers = {row["timeline"] for row in self.site.archive.rows()}
        for at, moment in enumerate(self.moments):
            assert any(self.is_in_timeline(moment, number) for number in numbers), "the archive lacks moment %d" % at
        raise AlternationError

    def check(self, went_back=False):
        self.check_members()
        self.site.until(self.archive_is_current)
        self.keep_moment()
        self.check_alternation()
        self.site.until(self.nothing_is_red)
        self.check_archive(went_back)
        kept = {path.read_bytes() for path in self.site.nightly.glob("*.db")}
        assert all(path.read_bytes() in kept for path in self.last_nightlies), "the last backup before a restore is gone"

    def check_loss_turns_red(self):
        """Ends a play: the oldest moment is lost, in whichever timeline the archiver is."""
        def is_red():
            seen = self.site.archiver_metrics()
            assert not seen["healthy"] or seen["faults_total"] or seen["lost_seconds"], "a loss stays green: %s" % seen
        for path in self.site.archive.files("bases"):
            os.unlink(path)
        self.site.restart_archiver()  # it looks at its start, and then hourly
        self.site.until(is_red)
