#!/usr/bin/env python3
"""A control plane of Kubernetes loses nothing while its members fail, or move between etcd and Coracle.

    control_plane_test.py ETCD PODS [VERSION]

Without a version, kubeadm founds the cluster on Coracle, and the members are killed, restarted, replaced and restored.
With one, it founds the cluster on that etcd, which moves to Coracle and back as the manual says. Pods are made during
each step.
"""
import base64
import json
import os
import re
import shutil
import sys
from pathlib import Path

from harness import foreign
from harness.programs import run
from harness.verdict import leave
from harness.waiting import wait_for

from nodes import START_S, isolate, yaml
from plane import CONTROLLERS, ControlPlane, etcds_settings, image_of
from workload import PODS, Api, Notes, versions_of

ROOT = Path(__file__).resolve().parents[3]


def example(page, key, tag):
    """The block of the manual that begins with this key."""
    text, = re.findall(r"```yaml\n(%s:.*?)```" % key, (ROOT / "docs/deploying" / page).read_text(), re.S)
    return yaml.safe_load(text.replace("REGISTRY", "localhost").replace("TAG", tag))


class CheckedPlane(ControlPlane):
    def __init__(self, etcd, kubernetes):
        super().__init__(kubernetes)
        self.ours = {name: os.path.join(os.path.dirname(etcd), name) for name in ("etcd", "etcdctl", "etcdutl")}
        self.tag = run(ROOT / "scripts/packages/image-tag.sh", etcd).stdout.strip()
        self.our_settings = example("kubernetes.md", "etcd", self.tag)["etcd"]["local"]
        self.images[image_of(self.our_settings)] = self.ours
        self.pods = 0

    def found(self, local, pods_max):
        first = self.first
        self.configure(local)
        first.phases("init", "etcd local")
        first.start().wait_healthy()
        self.start_kubernetes()
        first.phases("init", "upload-config all", "bootstrap-token")
        self.api = Api(first)
        for node in self.members:
            self.api.add_node(node.name, 0)
            if node is not first:
                node.join()
            self.api.mirror(node, "etcd")
            self.api.mirror(node, "kube-apiserver")
        self.api.deploy(pods_max)
        self.notes = Notes(self.api)
        self.notes.start()

    def wait(self, condition, what):
        return self.first.wait(condition, what, START_S + self.pods)

    def stored(self, node, resource):
        prefix = "/registry/%s/default/" % resource
        return {base64.b64decode(kv["key"]).decode()[len(prefix):]: kv["mod_revision"]
                for kv in node.ask("get", "--prefix", "--keys-only", prefix).get("kvs", [])}

    def scale(self, pods):
        """Returns when the controllers are at work."""
        before = len(self.stored(self.first, "pods"))
        self.pods = pods
        self.api.scale(pods)
        self.wait(lambda: len(self.stored(self.first, "pods")) != before, "the number of Pods changes")

    def has_all_pods(self):
        """The API server lists from its cache, which it fills by a watch."""
        if len(self.stored(self.first, "pods")) != self.pods:
            return False
        pods = self.api.items(PODS)
        return (len(pods) == self.pods and all(pod["spec"].get("nodeName") for pod in pods) and
                all(self.stored(node, "pods") == versions_of(pods) for node in self.members))

    def check_notes(self):
        count = len(self.notes.acknowledged)
        self.wait(lambda: len(self.notes.acknowledged) > count, "a write is acknowledged")
        acknowledged = dict(self.notes.acknowledged)
        last = max(acknowledged.values())
        self.wait(lambda: self.notes.seen and self.notes.seen[-1][1] >= last, "the watch has the last write")
        seen = [pair for pair in self.notes.seen if pair[1] <= last]
        assert acknowledged.items() <= set(seen), "lost: %s" % (acknowledged.items() - set(seen))
        for node in self.members:
            stored = [pair for pair in self.stored(node, "configmaps").items()
                      if pair[0].startswith("note-") and pair[1] <= last]
            assert seen == sorted(stored, key=lambda pair: pair[1]), (node.name, set(seen) ^ set(stored))

    def compare_hashes(self):
        """False if a compaction came between."""
        revision = min(node.status()["header"]["revision"] for node in self.members)
        done = self.first.etcdctl("endpoint", "hashkv", "--cluster", "--rev", revision, "-w", "json", status=None)
        if done.returncode:
            assert "compacted" in done.stderr, done
            return False
        hashes = [row["HashKV"] for row in json.loads(done.stdout)]
        if len({each.get("compact_revision") for each in hashes}) > 1:
            return False
        assert len(hashes) == 3 and len({each["hash"] for each in hashes}) == 1, hashes
        return True

    def check(self):
        for node in self.members:
            node.wait_healthy()
        for name in "kube-apiserver", *CONTROLLERS:
            self.first.wait_other(name)
        self.wait(self.has_all_pods, "all %d Pods are scheduled, and the same in the cache and each member" % self.pods)
        self.check_notes()
        self.wait(self.compare_hashes, "hashes of one revision")
        members = self.first.ask("member", "list")["members"]
        assert sorted(member["name"] for member in members if not member.get("isLearner")) == ["node1", "node2", "node3"]
        assert not self.first.ask("alarm", "list").get("alarms")


def leads(node):
    status = node.status()
    return status.get("leader") == status["header"]["member_id"]


def kill_the_leader(plane):
    leader = wait_for(lambda: next(filter(leads, plane.members), None), "a leader")
    leader.kill()
    count = len(plane.notes.acknowledged)
    plane.wait(lambda: len(plane.notes.acknowledged) > count + 10, "two members take writes")
    leader.start()


def restart_in_turn(plane):
    for node in plane.members:
        node.stop()
        node.start().wait_healthy()


def replace_a_member(plane):
    node = plane.members[2]
    old = node.status()["header"]["member_id"]
    done = node.kubeadm("reset", "phase", "remove-etcd-member", "-v=2")
    assert "Updated etcd member list" in done.stderr, done  # it only warns of a failure
    node.wait_exit(0, 1)  # 1 if kubeadm deletes the directory before the member has closed its store
    assert not (node.dir / "member").exists(), "kubeadm has emptied the directory"
    node.join()
    assert node.status()["header"]["member_id"] != old


def restore(plane):
    """The API servers stop first, as Kubernetes' manual demands."""
    snapshot = os.path.join(plane.dir, "snapshot.db")
    plane.notes.stop()
    plane.first.etcdctl("snapshot", "save", snapshot)
    kept = dict(plane.notes.acknowledged)
    wait_for(lambda: plane.notes.write_one() or plane.notes.acknowledged != kept, "a write after the snapshot")
    (late, version), = plane.notes.acknowledged.items() - kept.items()
    plane.first.stop_others()
    for node in plane.members:
        node.stop()
    for node in plane.members:
        shutil.rmtree(node.dir)
        run(plane.ours["etcdutl"], "snapshot", "restore", snapshot, "--data-dir", node.dir, "--name", node.name,
            "--initial-cluster", plane.initial_cluster(), "--initial-advertise-peer-urls", node.peer_url,
            "--bump-revision=1000000000", "--mark-compacted")
        node.start()
    plane.start_kubernetes()
    for name in CONTROLLERS:  # the new processes need not wait until the old ones' leases end
        plane.api.call("DELETE", "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/" + name)
    assert late not in plane.stored(plane.first, "configmaps") and plane.first.status()["header"]["revision"] > version
    plane.notes.acknowledged = kept
    plane.notes.start()


def move_to_coracle(plane):
    def change(spec):
        spec["containers"][0] |= {"image": image_of(plane.our_settings),
                                  "env": [{"name": "ETCD_CLUSTER_VERSION_MAX", "value": plane.their_version}]}
    for node in plane.members:
        node.change_etcd_pod(change)
        node.wait_for_log("took over the store of another etcd")


def move_back(plane):
    def change(spec):
        spec |= example("containers.md", "initContainers", plane.tag)
        spec["initContainers"][0]["command"][-1] = "--target-version=" + plane.their_version
        spec["containers"][0] |= {"image": image_of(plane.their_settings), "env": []}
    for node in plane.members:
        node.change_etcd_pod(change)
        assert node.theirs


def restart_with_the_export_left_in_place(plane):
    restart_in_turn(plane)


def main(etcd, pods, version=None):
    kubernetes, theirs = Path(foreign.program("kubernetes")), version and foreign.etcd(version)
    isolate()
    plane = CheckedPlane(os.path.abspath(etcd), kubernetes)
    if version:
        plane.their_version = version
        plane.their_settings = etcds_settings(version)
        plane.images[image_of(plane.their_settings)] = {"etcd": theirs}
        steps = [move_to_coracle, kill_the_leader, move_back, restart_with_the_export_left_in_place]
    else:
        steps = [kill_the_leader, restart_in_turn, replace_a_member, restore]
    with plane.logs_on_failure():
        plane.found(plane.their_settings if version else plane.our_settings, int(pods))
        assert "--feature-gates=InitialCorruptCheck=true" in plane.first.args(), "kubeadm understands the tag"
        for number, step in enumerate(steps, 1):
            plane.scale(int(pods) * number // len(steps))
            step(plane)
            plane.check()
            print("ok %s: %d Pods, %d of %d writes acknowledged" % (
                step.__name__, plane.pods, len(plane.notes.acknowledged), plane.notes.tried), flush=True)
        plane.scale(int(pods) // 2)
        plane.check()
        plane.first.wait_for_log("finished scheduled compaction")
        plane.notes.stop()


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))
