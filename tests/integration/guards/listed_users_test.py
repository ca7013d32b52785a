"""A user who is taken out of the chart's values or of Ansible's inventory loses access, if that tool has created the user.
Their own code runs against a member, without Kubernetes and SSH.

    listed_users_test.py ETCD [CASE...]
"""
import json
import os
import re
import sys
from pathlib import Path

import yaml

from harness import foreign
from harness.cluster import Cluster
from harness.programs import run
from harness.tls_rig import ETCD, main

ROOT_PASSWORD = "of root"


class Etcdctl:
    def __init__(self, member):
        self.environment = {"ETCDCTL_ENDPOINTS": member.client, "ETCDCTL_USER": "root:" + ROOT_PASSWORD,
                            "ETCDCTL_DIAL_TIMEOUT": "60s", "ETCDCTL_COMMAND_TIMEOUT": "60s",
                            "PATH": os.path.dirname(ETCD) + ":" + os.environ["PATH"]}

    def ask(self, *words):
        return run(ETCD + "ctl", *words, stdin=2 * (ROOT_PASSWORD + "\n"), environment=self.environment).stdout

    def ask_json(self, *words):
        return json.loads(self.ask(*words, "-w", "json"))


def play(make_apply):
    with Cluster(ETCD, 1, ["--bcrypt-cost=4"]) as cluster:
        etcdctl = Etcdctl(cluster.members[0])
        etcdctl.ask("user", "add", "root")
        for name in "adopted", "unknown":
            etcdctl.ask("user", "add", name, "--no-password")
        apply = make_apply(etcdctl, cluster.dir)

        def others(*listed):
            apply(listed)
            return set(etcdctl.ask("user", "list").split()) - {"root", "adopted", "unknown"}
        assert others("app", "gone", "adopted") == {"app", "gone"}
        assert "true" in etcdctl.ask("auth", "status")
        assert others("app") == {"app"}
        etcdctl.ask("user", "add", "gone", "--no-password")  # now it is somebody else's
        etcdctl.ask("user", "delete", "app")  # as if the tool had been interrupted there
        assert others() == {"gone"}
        assert etcdctl.ask("user", "list").split() == ["adopted", "gone", "root", "unknown"]
        assert ":" not in etcdctl.ask("role", "list")


def helm():
    def make_apply(etcdctl, folder):
        chart = run(foreign.ROOT / "scripts/package-chart.sh", folder).stdout.strip()

        def apply(names):
            auth = {"enabled": True, "users": {name: {"roles": []} for name in names}}
            text = run(Path(foreign.program("helm"), "helm"), "template", "etcd", chart, "--kube-version", "1.26.0",
                       "--set-json", "auth=" + json.dumps(auth)).stdout
            items = [item for item in yaml.safe_load_all(text) if item]
            job, = (item for item in items if item["metadata"]["name"] == "etcd-setup")
            values, = (item["data"] for item in items if "AUTH_HASH" in item.get("data", {}))
            script = job["spec"]["template"]["spec"]["containers"][0]["command"][2].replace("$$", "$")
            script = re.sub(r"(?m)^await_(quorum|rollout)$", ":", script).replace("/tmp/", folder + "/")
            run("sh", "-c", script, environment=etcdctl.environment | values)
        return apply
    play(make_apply)


def ansible():
    sys.path.insert(0, str(foreign.ROOT / "packaging/ansible"))
    sys.path.append(foreign.program("ansible"))
    from plugins.module_utils import users

    def make_apply(etcdctl, _):
        def apply(names):
            wanted = {"root": "root"} | {name: {"/" + name: "read"} for name in names}
            for words in users.commands(etcdctl, wanted, deletes_unlisted=True):
                etcdctl.ask(*words)
            assert not list(users.commands(etcdctl, wanted, deletes_unlisted=True))
            assert not list(users.commands(etcdctl, {"root": "root"}, deletes_unlisted=False))
        return apply
    play(make_apply)


if __name__ == "__main__":
    main(helm, ansible)
