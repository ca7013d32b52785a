#!/usr/bin/env python3
"""On a real node: a wrong restore, the next thing that an operator tries, and then the undo that Helm has printed.

    helm_pairs_test.py BUILD [--pairs PATTERN...]

A pattern such as `half_moved:restore` or `finished:*` selects pairs. There is no archive. After each step, each member
must have exactly the expected keys and ask for a login, and a withdrawn password must not work.
"""
import argparse
import fnmatch
import json
import secrets
import shutil

from harness.verdict import leave
from integration.manual.ledger import check_all_ran

import real_node
from release import STOP, UPGRADE, Release, add_claim, as_app, manual, wait

WRONG = "--set restore.id=first,restore.claim=saved,restore.snapshot=wrong.db"
OTHER = "--set restore.id=second,restore.claim=saved,restore.snapshot=other.db"


def undo_in(notes):
    return notes[notes.index("helm show chart"):]


class Story:
    def __init__(self, release):
        self.release, self.keys, self.saved, self.revision, self.serves = release, set(), {}, 0, True
        add_claim(release, "saved")
        release.put_secret("app", {"password": "secret"})
        release.upgrade("--set auth.users.app.password.secret=app,auth.users.app.password.key=password")
        release.ctl("user add own:secret")
        for name in "wrong.db", "other.db":
            self.write()
            assert "saved" in (said := as_app(release, "snapshot", "save", release.volume("saved") / name)), said
            (release.volume("saved") / name).chmod(0o644)
            self.saved[name] = set(self.keys)
        release.upgrade(auth={"enabled": True, "users": {name: {"roles": ["root"]} for name in ("app", "own")}})

    def write(self):
        key = "key-" + secrets.token_hex(4)
        revision = json.loads(self.release.ctl(f"put {key} 1 -w json", 1))["header"]["revision"]
        self.keys, self.revision = self.keys | {key}, max(self.revision, revision)
        return revision

    def expect(self, keys):
        release, self.keys = self.release, keys
        release.await_ready()
        for number in release.pods():
            assert set(release.ctl("get --prefix key- --keys-only", number).split()) == keys
        assert "Status: true" in release.ctl("auth status")
        assert "authentication failed" in as_app(release, "--user=app:secret", "get", "none")
        assert as_app(release, "--user=own:secret", "get", "none") == ""
        print("as expected:", len(keys), "keys", flush=True)
        return self.write()

    def play(self, first, second):
        release = self.release
        release.sh("kubectl delete statefulset etcd --cascade=orphan")
        release.delete_pods(0)  # so the first Pod's old data is not the newest
        self.write()
        release.delete_pods(1, 2)
        original = self.keys
        getattr(self, first)()
        way_back = manual("Undo a restore") if second == "undo" else undo_in(release.sh("helm get notes etcd").stdout)
        if self.serves:
            self.expect(self.saved["wrong.db"])
            release.sh("kubectl exec etcd-1 -c etcd -- sh -c 'for n in $(seq 20); do etcdctl put busy $n; done'")
            self.write()
        getattr(self, second)()
        seen = self.revision
        release.sh(way_back)
        assert self.expect(original) > seen, "a revision was used twice"

    def interrupt(self, flags, until):
        with self.release.killed_upgrade(flags) as helm:
            until()
            helm.terminate()
            helm.wait()

    # ---- How the wrong restore ends ----

    def finished(self):
        assert undo_in(self.release.sh(f"{UPGRADE} {WRONG}").stdout)

    def unrecorded(self):
        """The Pods finish it, but Helm writes no marker. If Helm is interrupted just as it starts a hook, its release
        stays pending, and allows only a rollback."""
        self.interrupt(WRONG, lambda: wait(lambda: self.release.pods() and "etcd-setup" in self.release.sh(
            "kubectl get jobs").stdout, "the Pods and the hook"))

    def half_moved(self):
        """Only the last Pod still has its data in place."""
        obstacle = self.release.volume("data-etcd-2") / "before-first"
        (obstacle / "obstacle").mkdir(parents=True)
        self.interrupt(WRONG, lambda: wait((self.release.volume("data-etcd-1") / "before-first").exists, "the second Pod's part"))
        self.release.sh(STOP)
        shutil.rmtree(obstacle)
        self.serves = False

    # ---- What comes next ----

    def undo(self):
        """Only a mistyped one comes between."""
        self.release.sh(STOP)
        self.interrupt("--set restore.id=typo,restore.undo=frist", lambda: self.release.await_log(0, "Correct restore.undo"))

    def repeat(self):
        self.release.upgrade(WRONG)
        self.expect(self.keys if self.serves else self.saved["wrong.db"])

    def restore(self):
        between, notes = self.keys, self.release.sh(f"{STOP}\n{UPGRADE} {OTHER}").stdout
        self.expect(self.saved["other.db"])
        self.release.sh(undo_in(notes))
        self.expect(between)

    def rollback(self):
        """After the point of no return, the restore stays."""
        self.release.sh("helm rollback etcd --timeout 30m")
        self.expect(self.keys if self.serves else self.saved["wrong.db"])

    def lost_volume(self):
        self.release.lose(2)
        if self.serves:
            self.expect(self.keys)

    def survivor(self):
        """The Pod that still has its data in place."""
        if self.serves:
            self.expect(self.keys)
            self.release.ctl("get none", 2)
        self.release.sh(f"{STOP}\n{UPGRADE} --set restore.id=survivor,restore.member=etcd-2")
        self.expect(self.keys)


def play(pair):
    with Release(pair.replace("_", "-").replace(":", "-"), tls={"clients": ["app"]}, settings={"ETCD_BCRYPT_COST": 4},
                 auth={"enabled": True, "users": {"app": {"roles": ["root"]}}}) as release:
        del release.values["resources"]  # one release at a time can have the chart's own share of the processors
        Story(release).play(*pair.split(":"))
    print("ok", pair, flush=True)


PAIRS = [f"{first}:{second}" for first in ("finished", "half_moved", "unrecorded")
         for second in ("restore", "undo", "repeat", "rollback", "lost_volume", "survivor")]

if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("build")
    parser.add_argument("--pairs", nargs="+", default=["*"], metavar="PATTERN", help=" ".join(PAIRS))
    chosen = [pair for pattern in parser.parse_args().pairs
              for pair in fnmatch.filter(PAIRS, pattern) or parser.error("no such pair: " + pattern)]
    real_node.enter()
    for each in chosen:
        play(each)
    if fnmatch.filter(chosen, "*:undo"):
        check_all_ran()
    leave()
