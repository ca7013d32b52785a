#!/usr/bin/env python3
"""On a real node: another cluster's volume, changes of users, and what restore.check promises.

    helm_identity_test.py BUILD [STORY...]
"""
import os
import re
import shutil

from harness.programs import etcdctl
from harness.verdict import leave, run_cases

import real_node
from release import ROOT_USER, STOP, UPGRADE, Release, add_claim, as_app, is_ready, sync, wait

CHEAP_LOGINS = {"ETCD_BCRYPT_COST": 4}
UNINSTALL = "helm uninstall etcd"
INSTALL_PREVIOUS = "helm install etcd $NODE/previous/packaging/helm/coracle -f values.yaml --set image.tag=previous --timeout 30m"


def keeps_another_cluster_out():
    def uninstall():
        release.sh(UNINSTALL + "; kubectl delete pods --all --grace-period=1")

    with Release("stray") as release:
        release.sh(INSTALL_PREVIOUS)
        release.ctl("put /app/key three")
        uninstall()
        release.sh(f"kubectl delete pvc/data-etcd-0 configmap/etcd-bootstrapped; {INSTALL_PREVIOUS} --set replicas=1")
        release.ctl("put /app/key one")
        uninstall()
        with release.killed_upgrade("") as helm:
            release.await_log(0, "holds another cluster")
            wait(lambda: [is_ready(pod) for pod in release.pods().values()] == [False, True, True], "the majority")
            assert helm.poll() is None
            release.sh(re.search(r"kubectl [^;]*", release.sh("kubectl logs etcd-0").stdout)[0])
            assert helm.wait() == 0
        release.expect("three")
        assert list(release.volume("data-etcd-0").glob("kept-*/member/wal"))


def uninstalls_without_waiting():
    """With a member down, the two others would wait for it."""
    with Release("uninstalled") as release:
        release.upgrade()
        release.sh("kubectl delete statefulset etcd --cascade=orphan; kubectl delete pod etcd-2")
        release.sh("kubectl delete pods --all --grace-period=3600 --wait=false")
        release.await_log(0, "the quorum still needs this member")
        release.sh(UNINSTALL)
        wait(lambda: not release.pods(), "the Pods' end")


def refusal(release, values, job="preflight"):
    before = release.get("configmaps/etcd")["data"], release.uids()
    release.sh(f"{UPGRADE} --set {values}", status=1)
    assert (release.get("configmaps/etcd")["data"], release.uids()) == before
    return release.sh("kubectl logs job/etcd-" + job).stdout


def password(user, secret):
    return f"auth.users.{user}.password.secret={secret},auth.users.{user}.password.key=password"


def changes_users():
    auth = {"enabled": True, "roles": {"app": [{"access": "readwrite", "prefix": "/app/"}]}, "users": {"app": {"roles": ["app"]}}}
    with Release("passwords", replicas=1, tls={"clients": ["app"]}, auth=auth, settings=CHEAP_LOGINS) as release:
        for name, text in {"good": "secret", "long": "x" * 73}.items():
            release.put_secret(name, {"password": text})
        release.upgrade()
        release.ctl("user grant-role app root")
        for values, words in {password("app", "good"): "would lose the role root", password("root", "good"): "cannot get one",
                              password("new", "long"): "72 bytes", password("new", "none"): "is missing",
                              "auth.users.app.roles={typo}": "role typo"}.items():
            assert words in (said := refusal(release, values)), said
        release.ctl("user revoke-role app root")
        release.ctl("user add own:secret")
        auth["users"]["own"] = {"roles": ["app"]}
        put = ("put", "/app/key", "value")
        release.upgrade("--set " + password("app", "good"))
        assert as_app(release, "--user=app:secret", *put) == as_app(release, *put) == "OK\n"
        release.sh("helm rollback etcd 1 --timeout 30m")
        assert as_app(release, "--user=app:secret", *put) == "OK\n"
        release.upgrade("--set " + password("app", "good"))
        release.upgrade()
        assert "authentication failed" in as_app(release, "--user=app:secret", *put)
        assert as_app(release, "--user=own:secret", *put) == as_app(release, *put) == "OK\n"


def checks_the_volumes_for_a_restore():
    with Release("tight", replicas=2, tls={"enabled": False}) as release:
        for name in "saved", "data-etcd-0":
            add_claim(release, name)
            wait(lambda name=name: "volumeName" in release.get("persistentvolumeclaims/" + name)["spec"], "a volume")
        small, backup = release.volume("data-etcd-0"), release.volume("saved") / "good.db"
        release.sh(f"mount -t tmpfs -o size=300m none {small}")
        release.upgrade()
        release.sh(f"etcdctl --endpoints {release.pods()[0]['status']['podIP']}:2379 --dial-timeout=60s snapshot save {backup}")
        backup.chmod(0o644)
        check = "restore.check=true,restore.snapshot=good.db,restore.claim="
        add_claim(release, "single", "ReadWriteOncePod")
        assert "access mode" in release.sh(f"{UPGRADE} --set {check}single", status=1).stderr
        release.sh(f"fallocate -l {shutil.disk_usage(small).free - (5 << 20)} {small}/filler")
        release.ctl("put /app/key kept")
        assert "etcd-0 needs" in (said := refusal(release, check + "saved", "check")), said


def restores_what_the_check_has_passed():
    """The restore itself goes as under Argo CD."""
    def as_root(secret, *words, **more):
        etcdctl("etcdctl", release.pods()[0]["status"]["podIP"] + ":2379", "--command-timeout=60s", "--user=root:" + secret, *words, **more)

    def save(secret, name):
        as_root(secret, "snapshot", "save", release.volume("saved") / name)
        os.chmod(release.volume("saved") / name, 0o644)

    with Release("checked", tls={"enabled": False}, auth={"enabled": True, "users": ROOT_USER}, settings=CHEAP_LOGINS) as release:
        add_claim(release, "saved")
        release.put_secret("root", {"password": "secret"})
        release.put_secret("other", {"password": "other"})
        release.upgrade("--set " + password("former", "other"))
        release.values["auth"]["users"] = ROOT_USER | {"former": {"roles": ["root"]}}
        assert "user passwd root" in refusal(release, password("root", "other"))
        as_root("secret", "put", "/app/large", stdin="x" * 500000)
        release.ctl("put /app/key wanted")
        save("secret", "good.db")
        as_root("secret", "user", "passwd", "root", "--interactive=false", stdin="other")
        save("other", "locked.db")
        as_root("other", "user", "passwd", "root", "--interactive=false", stdin="secret")
        release.ctl("put /app/key mistake")

        check = "restore.check=true,restore.claim=saved,restore.snapshot="
        for values, words in {"locked.db": "authentication failed", "good.db,settings.ETCD_QUOTA_BACKEND_BYTES=100000": "no writes",
                              "good.db,auth.users.app.roles={typo}": "not all users"}.items():
            assert words in (said := refusal(release, check + values, "check")), said
        release.upgrade(f"--set {check}good.db")
        release.expect("mistake")
        release.sh(STOP)
        release.values["restore"] = {"id": "checked", "claim": "saved", "snapshot": "good.db"}
        sync(release)
        release.expect("wanted")
        assert "authentication failed" in etcdctl("etcdctl", release.pods()[0]["status"]["podIP"] + ":2379", "--dial-timeout=60s",
                                                  "--user=former:other", "get", "none", status=None).stderr


if __name__ == "__main__":
    run_cases([keeps_another_cluster_out, restores_what_the_check_has_passed, changes_users, uninstalls_without_waiting,
               checks_the_volumes_for_a_restore], only=real_node.enter(), at_once=3)
    leave()
