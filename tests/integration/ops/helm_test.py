#!/usr/bin/python3
"""The packed Helm chart at a real API server, by the commands of docs/deploying/helm.md. No kubelet runs (kubernetes_rig.py).

    helm_test.py BUILD [STATIC_BUILD]
"""
import json
import re
import secrets
import shutil
import subprocess
from pathlib import Path

from harness import foreign, pki, s3
from harness.cluster import Cluster
from harness.programs import need
from harness.verdict import run_cases, skip
from harness.waiting import wait_for
from integration.manual.ledger import own_commands

from containers import Image, run_isolated, start_bucket
from kubernetes_rig import Api, CertManager, Kubelet
from ops_common import ENVIRONMENT, ETCD, ROOT, run

try:
    import yaml
except ImportError:
    skip("python3-yaml is not installed")

HELM, KUBERNETES = foreign.program("helm"), Path(foreign.program("kubernetes"))
INSTALL, RESTORE = (commands.strip() for commands in own_commands())
ODD_PREFIX = "-it's $(ETCDCTL_KEY) $$ `x`/"


class Release:
    def __init__(self, work, store):
        self.work, self.api, self.image = work, Api(KUBERNETES, store, work), Image(work)
        self.kubelet, self.cert_manager = Kubelet(self.api, self.image, Image(work, "-shell")), CertManager(self.api)
        self.env = {"PATH": f"{HELM}:{ENVIRONMENT['PATH']}", "KUBECONFIG": self.api.kubeconfig, "HOME": str(work)}
        self.name, self.pods = "etcd", {}
        self.values = yaml.safe_load(re.search(r"```yaml\n(.*?)```", (ROOT / "docs/deploying/helm.md").read_text(), re.S)[1])
        self.values["image"] = {"tag": self.image.versioned.split(":")[1]}  # STATIC_BUILD may be of another commit

    def sh(self, commands, **more):
        return run("sh", "-ec", commands, cwd=self.work, env=self.env, **more)

    def helm(self, commands, starts=()):
        """Starts these members while Helm waits, and returns the output of its Job."""
        (self.work / "values.yaml").write_text(json.dumps(self.values))
        helm = subprocess.Popen(["sh", "-ec", commands], cwd=self.work, env=self.env, stdout=subprocess.DEVNULL)
        job = wait_for(lambda: helm.poll() is not None or self.api.get("Job", self.name + "-setup"), "the Job", 300)
        assert helm.poll() is None
        self.cert_manager.issue()
        self.start(*starts)
        output = self.kubelet.run_job(job)
        assert helm.wait(300) == 0
        return output

    def start(self, *numbers):
        for number in numbers:
            self.pods[number] = self.kubelet.start(self.api.get("StatefulSet", self.name), f"{self.name}-{number}")

    def stop(self, *numbers):
        for number in numbers:
            self.pods.pop(number).stop()

    def volume(self, number):
        return self.image.work / f"data-{self.name}-{number}"

    def lose(self, *numbers):
        self.stop(*numbers)
        for number in numbers:
            shutil.rmtree(self.volume(number))
        self.start(*numbers)

    def ctl(self, number, *words):
        return self.pods[number].exec("etcdctl", *words).strip()

    def value(self, number):
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            self.pods[number].wait_for_probe(self.pods[number].spec[probe])
        return self.ctl(number, "get", "/app/key", "--print-value-only")

    def member_id(self, number):
        return json.loads(self.ctl(number, "get", "key", "-w", "json"))["header"]["member_id"]


def manifests_are_current(release):
    release.sh(f"{ROOT}/scripts/manifests.sh $PWD; helm lint --strict coracle-*.tgz")
    for name in ("kubernetes.yaml", "kubernetes-archive.yaml"):
        text = (ROOT / "packaging/container" / name).read_text()
        assert text == (release.work / name).read_text(), "run scripts/manifests.sh"
        for item in yaml.safe_load_all(text):
            release.api.check(item)


def refuses_bad_values(release):
    for values, words in {"replica=3": "replica", "replicas=0": "replicas", "settings.ETCD_DATA_DIR=/tmp": "ETCD_DATA_DIR",
                          "auth.users.app.roles={app}": "auth.enabled", "restore.timeline=1": "restore.id",
                          "restore.id=a": "restore.timeline", "restore.id=a,restore.snapshot=a.db": "restore.claim",
                          "restore.id=a,restore.timeline=1,restore.time=yesterday": "time"}.items():
        assert words in release.sh(f"helm template coracle-*.tgz --kube-version 1.34.0 --set {values}", status=1).stderr


def installs(release):
    api, values = release.api, release.values
    api.put_secret("etcd-archive", {
        "BACKUP_ARCHIVE": "s3://backups/archive", "AWS_ENDPOINT_URL": "https://bucket:9000", "AWS_ACCESS_KEY_ID": s3.KEY_ID,
        "AWS_SECRET_ACCESS_KEY": s3.SECRET, "AWS_CA_BUNDLE": "/etc/etcd/archive/ca", "BACKUP_KEY_FILE": "/etc/etcd/archive/keys"})
    api.put_secret("files", {"ca": start_bucket().decode(), "keys": secrets.token_hex(32) + "\n"})
    api.put_secret("alice", {"password": "first$'"})
    values["archive"]["filesSecret"] = "files"
    values["settings"] = {"ETCD_QUOTA_BACKEND_BYTES": 8 << 30, "ETCD_BCRYPT_COST": 4}
    values["auth"]["roles"]["odd"] = [{"access": "write", "prefix": ODD_PREFIX}]
    values["auth"]["users"]["alice"] = {"roles": ["odd"], "password": {"secret": "alice", "key": "password"}}
    assert "first$" not in release.helm(INSTALL, starts=range(3))
    release.ctl(0, "endpoint", "health", "--cluster")
    release.ctl(0, "--user=alice:first$'", "put", "--", ODD_PREFIX + "key", "value")

    app = pki.Cert("app", release.cert_manager.authorities["etcd-ca"])
    (release.volume(0) / "app.pem").write_bytes(app.pem + app.key_pem)
    as_app = [re.sub(r"/etc/etcd/tls/root\....", "app.pem", str(word)) for word in release.pods[0].enter]
    run(*as_app, "etcdctl", "--command-timeout=60s", "put", "/app/key", "good")
    assert "permission denied" in run(*as_app, "etcdctl", "--command-timeout=60s", "get", "/other", status=1).stderr


def alerts_are_its_own(release):
    rules = release.api.get("PrometheusRule", "etcd")["spec"]
    run("promtool", "check", "rules", pki.file_of(json.dumps(rules).encode()))
    jobs = {'="%s"' % monitor["spec"]["podMetricsEndpoints"][0]["relabelings"][0]["replacement"]
            for monitor in release.api.get("PodMonitor")["items"]}
    for rule in (rule for group in rules["groups"] for rule in group["rules"]):
        assert set() < set(re.findall(r'job(=~?"[^"]*")', rule["expr"])) <= jobs, rule


def upgrades_with_a_member_down(release):
    for values, words in {"replicas=1": "no majority", "restore.id=a,restore.timeline=1": "all members stopped"}.items():
        assert words in release.sh(f"{INSTALL} --set {values}", status=1).stderr
    release.stop(1)
    release.api.put_secret("alice", {"password": "second\n"})
    release.helm(INSTALL)
    release.start(1)
    release.ctl(1, "--user=alice:second", "user", "get", "alice")


def replaces_a_lost_volume(release):
    before, value = release.member_id(0), release.value(0)
    release.lose(0)
    assert release.value(0) == value and release.member_id(0) != before


def restores_a_moment(release):
    follower = release.kubelet.start(release.api.get("Deployment", "etcd-archive"), "follower")
    follower.wait_for_probe(follower.spec["readinessProbe"])
    follower.exec("etcd-backup", "snapshot", "s3://backups/archive", "/tmp/base.db")
    good, bad = (json.loads(release.ctl(0, "put", "/app/key", value, "-w", "json"))["header"]["revision"]
                 for value in ("wanted", "mistake"))
    follower.exec("etcd-backup", "snapshot", "s3://backups/archive", "/tmp/last.db", f"--rev={bad}")
    follower.stop()
    release.stop(0, 1, 2)
    shutil.rmtree(release.volume(2))
    assert "Password updated" not in release.helm(f"{RESTORE},restore.revision={good}", starts=range(3))
    assert [release.value(number) for number in range(3)] == ["wanted"] * 3
    assert (release.volume(1) / "before-first/member").is_dir()


def restores_only_once(release):
    release.ctl(0, "put", "/app/key", "later")
    release.stop(0, 1, 2)
    release.start(0, 1, 2)
    assert [release.value(number) for number in range(3)] == ["later"] * 3
    replaces_a_lost_volume(release)
    assert not (release.volume(0) / "restored-first").exists()
    release.ctl(0, "snapshot", "save", "saved.db")
    shutil.move(release.volume(0) / "saved.db", release.image.volume("backups"))


def never_bootstraps_again(release):
    for lost in ((0, 1), (0, 1, 2)):
        release.lose(*lost)
        for number in lost:
            pod = release.pods[number]
            pod.wait(lambda pod=pod: "cannot start yet" in pod.log.read_text())
    release.stop(0)  # this time it finds the two others, empty too
    release.start(0)
    release.pods[0].wait(lambda: "cannot start yet" in release.pods[0].log.read_text())
    release.stop(0, 1, 2)
    assert not any((release.volume(number) / "data/member/wal").exists() for number in range(3))


def second_release_from_a_file_grows(release):
    """With certificates from a Secret."""
    release.sh("etcdutl cert create tls --clients root member=other-0.other,other-1.other")
    release.api.put_secret("other-tls", {path.name: path.read_text() for path in (release.work / "tls").iterdir()
                                         if re.fullmatch(r".*\.crt|(member|root).*\.key", path.name)})
    release.name = "other"
    release.values = {"image": release.values["image"], "replicas": 1,
                      "restore": {"id": "file", "snapshot": "saved.db", "claim": "backups"}}
    install = INSTALL.replace(" etcd ", " other ")
    release.helm(install, starts=[0])
    assert release.api.get("Service", "other")["spec"]["selector"] != release.api.get("Service", "etcd")["spec"]["selector"]
    release.helm(install + " --set replicas=2")
    release.ctl(0, "member", "add", "other-1", "--peer-urls=https://other-1.other:2380", "--learner")
    release.start(1)
    release.ctl(0, "member", "promote", "other-1")
    assert release.value(1) == "later"
    release.stop(1, 0)


def main(work):
    with Cluster(ETCD) as store:
        run_cases([manifests_are_current, refuses_bad_values, installs, alerts_are_its_own, upgrades_with_a_member_down,
                   replaces_a_lost_volume, restores_a_moment, restores_only_once, never_bootstraps_again,
                   second_release_from_a_file_grows], Release(work, store.members[0]))


if __name__ == "__main__":
    need("promtool")
    run_isolated(main)
