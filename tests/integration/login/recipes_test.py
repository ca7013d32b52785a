#!/usr/bin/env python3
"""Adds the users of docs/deploying/production.md and docs/deploying/security.md, and tries what each user may then do.

    recipes_test.py ETCD ETCDCTL ETCDUTL
"""
import os
import sys
import tempfile

from harness.cluster import Cluster
from harness.programs import run
from integration.manual.ledger import blocks

from common import CHEAP_PASSWORDS, Etcdctl, equal

KUBERNETES = "kube-apiserver-etcd-client"
RECIPES = [("production.md", "Add users and enable authentication"), ("security.md", "Restrict a team to a key prefix"),
           ("security.md", "Create a read-only user"), ("security.md", "Create a user for the Kubernetes API server")]
DENIED = "Error: etcdserver: permission denied"


def certificate(name):
    return {"ETCDCTL_CACERT": "pki/ca.crt", "ETCDCTL_CERT": "pki/%s.crt" % name, "ETCDCTL_KEY": "pki/%s.key" % name}


def try_users(ctl):
    for name, permitted, refused in [
        ("app", ["--user=ann:a put /teams/blue/k v", "--user=ann:a lock /teams/blue/l true", "--user=viewer:v get / --prefix"],
         ["--user=ann:a get /teams/blueberry", "--user=viewer:v put k v", "get k"]),
        (KUBERNETES, ["put /registry/pods/p v", "get /registry/ --prefix", "put compact_rev_key 1", "lease grant 60",
                      "endpoint status"], ["get /teams/blue/k", "compaction 2"]),
    ]:
        for line in permitted + refused:
            equal(ctl.run(*line.split(), **certificate(name))[::2], (0, "") if line in permitted else (1, DENIED), line)


def try_certificates_at_v2(etcdctl, url):
    ctl = Etcdctl(etcdctl, url)
    for name, code in ("backup", 0), (KUBERNETES, 4), ("app", 4):
        ctl.command = [etcdctl, "--endpoints=" + url, "--no-sync", "--timeout=30s", "--total-timeout=30s",
                       "--ca-file=pki/ca.crt", "--cert-file=pki/%s.crt" % name, "--key-file=pki/%s.key" % name]
        equal(ctl.run("set", "/k", "v", ETCDCTL_API="2")[0], code, name)


def main():
    etcd, etcdctl, etcdutl = map(os.path.abspath, sys.argv[1:])
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        run(etcdutl, "cert", "create", "pki", "member=127.0.0.1", "--clients=root,app,backup," + KUBERNETES)
        with Cluster(etcd, flags=[CHEAP_PASSWORDS, "--client-cert-auth", "--enable-v2"], tls="pki") as cluster:
            url = "https://" + cluster.members[0].secure_client
            variables = dict(PATH=os.path.dirname(etcdctl) + ":" + os.environ["PATH"], ETCDCTL_ENDPOINTS=url,
                             ETCDCTL_COMMAND_TIMEOUT="30s", ETCDCTL_DIAL_TIMEOUT="30s", **certificate("root"))
            unanswered = blocks(*RECIPES[0])[0][0]
            run("sh", "-c", unanswered, environment=variables, status=128)
            equal(run(etcdctl, "user", "list", environment=variables).stdout, "")
            for place, password in zip(RECIPES, ("pass phrase", "a", "v", ""), strict=True):
                for commands, _ in blocks(*place):
                    run("sh", "-euc", commands, environment=variables, stdin=2 * (password + "\n"), timeout_s=600)
            run(etcdctl, "--user=root:pass phrase", "user", "list", environment=variables)
            run(etcdctl, "snapshot", "save", "backup.db", environment=variables | certificate("backup"))
            run(etcdutl, "snapshot", "status", "backup.db")
            try_users(Etcdctl(etcdctl, url))
            try_certificates_at_v2(etcdctl, url)


if __name__ == "__main__":
    main()
