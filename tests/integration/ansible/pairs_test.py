"""A wrong restore, the next thing that an operator tries, and then the undo that the wrong restore has printed.

    pairs_test.py BUILD [--pairs PATTERN...]

A pattern such as `partial:replace` or `finished:*` selects pairs. The hosts make only nightly backups. After each step,
each member must have exactly the expected keys, and ask for a login.
"""
import argparse
import fnmatch
import re
import secrets

from harness.waiting import wait_for
from integration.manual import ledger

from rig import FOLDER, deployed, open_site, patched, read_only

WRONG = "restore -e coracle_snapshot=wrong.db"
SWAP_ONLY_ETCD1 = """
def swap(cluster):
    if cluster.here.host != "etcd1":
        raise AnsibleConnectionFailure("cut off")
    restoring.swap(cluster)
STEPS["swap"] = swap
"""


def undo_in(output):
    return re.findall(r'To undo this restore: ([^"]*)', output)[-1]


class Story:
    """`keys` are those of the cluster that serves, and `original` those of the one that the wrong restore replaced."""

    def __init__(self, site):
        self.site, self.keys, self.saved = site, set(), {}
        self.original, self.first, self.way_back = set(), "", ""
        site.variables["coracle_confirm"] = True
        for name in "wrong.db", "other.db":
            self.write()
            site.ctl("snapshot save /root/" + name)
            self.saved[name] = set(self.keys)

    def write(self):
        key = "key-" + secrets.token_hex(4)
        wait_for(lambda: self.site.admin.try_sh(". %s/env.sh; etcdctl put %s 1" % (FOLDER, key))[0] == 0, "a write")
        self.keys.add(key)

    def expect(self, keys):
        for variables in self.site.inventory.values():
            found = self.site.admin.sh(". %s/env.sh; ETCDCTL_ENDPOINTS=https://%s:2379 etcdctl --command-timeout=60s get "
                                       "--prefix key- --keys-only" % (FOLDER, variables["ansible_host"]))
            assert set(found.split()) == keys, (found, keys)
        assert "Status: true" in self.site.ctl("auth status")
        self.keys = set(keys)
        self.write()

    def play(self, first, second):
        self.site.hosts["etcd1"].sh("systemctl stop etcd")  # so the first host's old data is not the newest
        self.write()
        self.original, self.first = self.keys, first
        self.way_back = undo_in(getattr(self, first)())
        if first != "half_swapped":
            self.keys = set(self.saved["wrong.db"])
        self.write()
        getattr(self, second)()
        self.site.type(self.way_back)
        self.expect(self.original)

    # ---- How the wrong restore ends ----

    def finished(self):
        return self.site.play(WRONG)

    def half_swapped(self):
        """The majority of the old cluster goes on serving."""
        with patched(self.site, SWAP_ONLY_ETCD1):
            return self.site.play(WRONG, "cut off")

    def partial(self):
        """The majority of the restored cluster serves."""
        with read_only(self.site.hosts["etcd3"], "/etc/etcd"):
            return self.site.play(WRONG, "Read-only")

    # ---- What comes next ----

    def undo(self):
        """Only a mistyped one comes between."""
        assert self.way_back in self.site.follow("Undo a restore", fails_with="No host has a folder")

    def repeat(self):
        self.site.play(WRONG)
        self.expect(self.keys if self.first == "partial" else self.saved["wrong.db"])

    def restore(self):
        between, output = self.keys, self.site.play("restore -e coracle_snapshot=other.db")
        assert self.way_back in output
        self.expect(self.saved["other.db"])
        if undo_in(output) != self.way_back:
            self.site.type(undo_in(output))
            self.expect(between)

    def start_over(self):
        self.site.play(WRONG + " -e coracle_start_over=true")
        self.expect(self.saved["wrong.db"])

    def replace(self):
        site = self.site
        if self.first == "half_swapped":
            site.refuses("replace -e coracle_member=etcd3", "A restore is not complete")
            return
        site.lose("etcd3")
        site.add("etcd3", 20 + len(site.network.hosts))
        if self.first == "partial":
            site.refuses(WRONG, "etcd3: lacks the restored data")
        site.play("replace -e coracle_member=etcd3")
        if self.first == "partial":
            site.play(WRONG)
        self.expect(self.keys)

    def remove(self):
        site = self.site
        if self.first == "half_swapped":
            site.refuses("remove -e coracle_member=etcd3", "A restore is not complete")
            return
        site.play("remove -e coracle_member=etcd3")
        if self.first == "partial":
            site.refuses(WRONG, "etcd3: lacks the restored data")
        removed = site.inventory.pop("etcd3")
        if self.first == "partial":
            site.play(WRONG)
        self.expect(self.keys)
        site.inventory["etcd3"] = removed

    def survivor(self):
        if self.first == "half_swapped":
            self.site.refuses("restore -e coracle_survivor=newest", self.way_back)
            return
        self.site.hosts["etcd3"].sh("systemctl stop etcd; rm -r /var/lib/etcd/member")
        self.write()
        self.site.hosts["etcd2"].sh("systemctl stop etcd; rm -r /var/lib/etcd/member")
        self.site.play("restore -e coracle_survivor=newest")
        self.expect(self.keys)

    # ---- With a continuous backup ----

    def await_archive(self):
        revision = re.search(r'"revision":(\d+)', self.site.ctl("get none -w json"))[1]
        wait_for(lambda: " to %s," % revision in self.site.admin.try_sh("etcd-backup list /root/archive")[1], "the archiver", 300)
        return revision

    def without_a_target(self):
        site, restore = self.site, "restore -e coracle_archive=archive"
        site.admin.sh("systemd-run --unit follower sh -c '. %s/env.sh; exec etcd-backup follow /root/archive'" % FOLDER)
        too_early = self.await_archive()
        self.write()
        self.await_archive()
        site.kill("%s -e coracle_revision=%s" % (restore, too_early), "Turn on backups")
        self.await_archive()
        site.refuses(restore, "Choose one with coracle_timeline")
        site.play(restore + " -e coracle_timeline=1")
        self.expect(self.keys)


PAIRS = [first + ":" + second for first in ("partial", "half_swapped", "finished")
         for second in ("replace", "restore", "undo", "remove", "repeat", "survivor")] + ["partial:start_over", "archive:archive"]

if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("build")
    parser.add_argument("--pairs", nargs="+", default=["*"], metavar="PATTERN", help=" ".join(PAIRS))
    chosen = [pair for pattern in parser.parse_args().pairs
              for pair in fnmatch.filter(PAIRS, pattern) or parser.error("no such pair: " + pattern)]
    with open_site() as opened:
        deployed(opened)
        story = Story(opened)
        for pair in chosen:
            if pair == "archive:archive":
                story.without_a_target()
            else:
                story.play(*pair.split(":"))
            print("ok", pair, flush=True)
    if fnmatch.filter(chosen, "*:undo"):
        ledger.check_all_ran()
