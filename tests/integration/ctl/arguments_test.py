#!/usr/bin/env python3
"""A tool that fails over its own command line has changed nothing, and no tool passes over a part of it.

    arguments_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP
"""
import os
import pathlib
import re
import shlex
import sys

from harness.cluster import Cluster
from harness.programs import etcdctl, run
from harness.verdict import run_cases

ETCD, ETCDCTL, ETCDUTL, BACKUP = map(os.path.abspath, sys.argv[1:])
SURPLUS = "s1 s2 s3 s4 s5".split()
# These take a command to run, a path of commands, or a list of names.
OPEN_ENDED = {"lock", "help", "cert create", "cert renew", "cert revoke", "cert show"}


def commands_of(program, *group):
    """Every command that the help lists."""
    text = run(program, *group, "--help").stdout
    names = re.findall(r"^  ([a-z][a-z-]*) +[A-Z]", text, re.MULTILINE)
    return [leaf for name in names for leaf in commands_of(program, *group, name)] if names else [group]


def applied_index(member):
    return re.search(r'"raftAppliedIndex":(\d+)', etcdctl(ETCDCTL, member, "endpoint", "status", "-w", "json").stdout)[1]


def surplus_arguments(member, folder):
    before, count = applied_index(member), 0
    for program in ETCDCTL, ETCDUTL, BACKUP:
        for command in commands_of(program):
            if " ".join(command) in OPEN_ENDED:
                continue
            end = run(program, *command, *SURPLUS, status=None, cwd=folder,
                      environment={"ETCDCTL_ENDPOINTS": member.client})
            assert end.returncode != 0 and not end.stdout, end
            count += 1
    assert count > 80, count
    for line in "put k a b", "get a b c", "role grant-permission r read a b c", "role revoke-permission r '' b c":
        assert "too many arguments" in etcdctl(ETCDCTL, member, *shlex.split(line), status=128).stderr
    etcdctl(ETCDCTL, member, "txn", stdin="\nput k a b\n\n\n", status=128)
    assert "hunter2" not in etcdctl(ETCDCTL, member, "put", "k", "my", "hunter2", status=128).stderr
    for line in ("set /k a b", "mk /k a b", "update /k a b", "mkdir /d /e", "rm /k /l", "rmdir /d /e", "get /k /l",
                 "ls /d /e", "watch /k /l", "cluster-health x", "-o xml set /k a", "member --nosuch"):
        end = run(ETCDCTL, "--endpoints", member.client, *line.split(), status=None, environment={"ETCDCTL_API": "2"})
        assert end.returncode in (1, 3) and not end.stdout, end
    for proxy in "gateway", "grpc-proxy":
        assert "takes no arguments" in run(ETCD, proxy, "start", "--insecure-discovery", "false", status=1).stderr
    assert applied_index(member) == before and not list(folder.iterdir())


def unknown_commands(member, folder):
    for program in ETCDCTL, ETCDUTL, BACKUP:
        for group in {command[:-1] for command in commands_of(program)}:
            assert run(program, *group, "nosuch", status=None).returncode != 0, (program, group)


def invalid_variables(member, folder):
    before = applied_index(member)
    for name, value in ("INSECURE_TRANSPORT", "no"), ("COMMAND_TIMEOUT", "30"), ("MAX_RECV_BYTES", "1M"), ("API", "v2"):
        wrong = {"ETCDCTL_" + name: value}
        assert "ETCDCTL_" + name in etcdctl(ETCDCTL, member, "put", "k", "v", status=1, environment=wrong).stderr
    end = run(BACKUP, "--config", "/dev/null", status=None, environment={
        "ETCDCTL_ENDPOINTS": member.client, "ETCDCTL_INSECURE_TRANSPORT": "no", "BACKUP_DIR": str(folder)})
    assert end.returncode != 0 and "ETCDCTL_INSECURE_TRANSPORT" in end.stderr and not list(folder.glob("*.db")), end
    assert applied_index(member) == before
    etcdctl(ETCDCTL, member, "--command-timeout=30s", "get", "k", environment={"ETCDCTL_COMMAND_TIMEOUT": "30"})


def formats_that_a_command_lacks(member, folder):
    """Each command either prints the format, or refuses it before it has written."""
    own = etcdctl(ETCDCTL, member, "member", "list").stdout.split(",")[0]
    refused = set()
    for form in "fields", "protobuf", "table":
        lease = etcdctl(ETCDCTL, member, "lease", "grant", "600").stdout.split()[1]
        for line in ("put k v", "del k", "txn", "lease grant 600", "lease keep-alive --once " + lease,
                     "lease revoke " + lease, "alarm disarm", "role add r", "role grant-permission r read k",
                     "role revoke-permission r k", "user add u:p", "user passwd u --interactive=false",
                     "user grant-role u r", "user revoke-role u r", "user delete u", "role delete r",
                     "member update %s --peer-urls %s" % (own, member.peer_url), "move-leader " + own,
                     "member add l --learner --peer-urls http://127.0.0.1:1", "member remove http://127.0.0.1:1",
                     "lock l true"):
            words, before = line.split(), applied_index(member)
            stdin = "\nput k v\n\n\n" if line == "txn" else "p\n"
            end = etcdctl(ETCDCTL, member, "-w", form, *words, stdin=stdin, status=None)
            if end.returncode != 0:
                assert (end.returncode, applied_index(member)) == (4, before), end
                refused.add((form, line))
                etcdctl(ETCDCTL, member, *words, stdin=stdin)
    assert ("table", "put k v") in refused and ("table", "lock l true") not in refused, refused
    before = applied_index(member)
    for line in "downgrade enable 3.6", "lock l", "elect e p":
        etcdctl(ETCDCTL, member, "-w", "table", *line.split(), status=4)
    assert applied_index(member) == before
    etcdctl(ETCDCTL, member, "-w", "table", "defrag")


def mistyped_certificate_names(member, folder):
    run(ETCDUTL, "cert", "create", folder, "--clients", "a,b")
    before = {path: path.read_bytes() for path in folder.iterdir()}
    for command in "renew", "revoke":
        assert "nosuch" in run(ETCDUTL, "cert", command, folder, "a", "nosuch", status=1).stderr
    assert {path: path.read_bytes() for path in folder.iterdir()} == before


with Cluster(ETCD, flags=["--enable-v2"]) as cluster:
    scratch = pathlib.Path(cluster.dir, "scratch")
    scratch.mkdir()
    run_cases([surplus_arguments, unknown_commands, invalid_variables, formats_that_a_command_lacks,
               mistyped_certificate_names], cluster.members[0], scratch)
