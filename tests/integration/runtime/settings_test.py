#!/usr/bin/env python3
"""A file of settings that was copied to another host, with each line in turn forgotten, or with the
remarks behind its values, or as another system or editor saved it: one line says which setting is
wrong, the exit code is 1, and nothing is left on the disk, so that the corrected file works. The
directories' parents need not be there.

    settings_test.py ETCD
"""
import json
import os
import shutil
import sys
import tempfile
import time

from harness.cluster import Cluster, Member, free_ports
from harness.programs import run

ETCD = sys.argv[1]
FOREIGN = "192.0.2.11"  # of the range for documentation: no host has it


def settings(client, peer, data):
    return {"ETCD_NAME": "etcd2", "ETCD_DATA_DIR": data, "ETCD_WAL_DIR": data + "-wal/of/etcd2",
            "ETCD_LISTEN_PEER_URLS": "http://127.0.0.1:%d" % peer,
            "ETCD_LISTEN_CLIENT_URLS": "http://127.0.0.1:%d" % client,
            "ETCD_INITIAL_ADVERTISE_PEER_URLS": "http://127.0.0.1:%d" % peer,
            "ETCD_ADVERTISE_CLIENT_URLS": "http://127.0.0.1:%d" % client,
            "ETCD_INITIAL_CLUSTER": "etcd1=http://%s:2380,etcd2=http://127.0.0.1:%d" % (FOREIGN, peer),
            "ETCD_INITIAL_CLUSTER_TOKEN": "etcd-cluster", "ETCD_INITIAL_CLUSTER_STATE": "new"}


# What was forgotten or mistyped -> what the line must say of it.
FORGOTTEN = [
    ({"ETCD_NAME": "etcd1"}, ["etcd1", "--initial-advertise-peer-urls"]),
    ({"ETCD_NAME": "etcd3"}, ["etcd3", "--name is to be one of etcd1, etcd2"]),
    ({"ETCD_LISTEN_PEER_URLS": "http://%s:2380" % FOREIGN}, [FOREIGN + ":2380", "no such address"]),
    ({"ETCD_LISTEN_CLIENT_URLS": "http://%s:2379" % FOREIGN}, [FOREIGN + ":2379", "no such address"]),
    ({"ETCD_INITIAL_ADVERTISE_PEER_URLS": "http://%s:2380" % FOREIGN},
     ["--initial-advertise-peer-urls", FOREIGN]),
    ({"ETCD_ADVERTISE_CLIENT_URLS": "http://%s:2379" % FOREIGN},
     ["--advertise-client-urls", FOREIGN, "member etcd1", "expected an address of this host"]),
    ({"ETCD_INITIAL_CLUSTER": "etcd1=http://%s:2380" % FOREIGN}, ["etcd2", "initial cluster"]),
    ({"ETCD_INITIAL_CLUSTER_STATE": "exsting"}, ["exsting", "new or existing"]),
    ({"ETCD_LISTEN_PEER_URLS": "127.0.0.1:2380"}, ["ETCD_LISTEN_PEER_URLS", "scheme"]),
    ({"ETCD_LISTEN_PEER_URLS": "http://host-one:2380"}, ["expected IP", "host-one"]),
    ({"ETCD_ADVERTISE_CLIENT_URLS": ""}, ["--advertise-client-urls is required"]),
    ({"ETCD_ELECTION_TIMEOUT": "300"}, ["--election-timeout[300ms]", "--heartbeat-interval[100ms]"]),
]
# What does not show beside a value, or is not the quote that it looks like.
BESIDE = ["%s\r", "%s\u00a0", "\ufeff%s", "\u201c%s\u201d"]
# Behind a value, and as systemd glues them on behind a closing quote.
REMARKS = [" // this host", " # this host", "\t// this host", "// this host", "# this host",
           "//本机", "#本机"]


def refused(values, words, data):
    done = run(ETCD, environment=values, status=1)
    last = done.stderr.strip().splitlines()[-1]
    error = json.loads(last)["error"]
    for word in words:
        assert word in error, (word, error)
    root = os.path.dirname(os.path.dirname(data))
    assert os.listdir(root) == [], (values, list(os.walk(root)))
    return error


def works(values, says="now serving peer/client/metrics", status=None):
    with Cluster(ETCD, 0) as cluster:
        member = Member(cluster, "by-variables", ETCD, 0, 0)
        member.args, member.environment = lambda: [ETCD], values
        member.start().wait_for_log(says)
        if status:
            member.wait_exit(status)


def lines_are_named(good, data):
    """As the packaged service, to which systemd hands only the lines that it understands."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
        def check(line, words, **changed):
            file.seek(0)
            file.truncate()
            print("\ufeff#ETCD_NAME=x\r\n\tETCD_WAL_DIR = x\r\n" + line, file=file, flush=True)
            refused(dict(good, CORACLE_SERVICE_SETTINGS=file.name, **changed), [file.name + ", line 3"] + words, data)
        for line in ("export ETCD_NAME=a", "\ufeffETCD_NAME=a", "ETCD_NAME\u00a0=a", "ETCD_NAME: a"):
            check(line, ["ETCD_NAME", "systemd ignores"])
        check("ETCD_NAME=a # mine", ["ETCD_NAME", "line of its own"], ETCD_NAME="a # mine")


def main():
    begin = time.monotonic()
    root = tempfile.mkdtemp(prefix="coracle-settings-")
    try:
        data = os.path.join(root, "new", "data")
        client, peer = free_ports(2)
        good = settings(client, peer, data)
        for changed, words in FORGOTTEN:
            print(refused(dict(good, **changed), words, data))
        for variable in good:
            for remark in REMARKS:
                error = refused(dict(good, **{variable: good[variable] + remark}),
                                [variable, remark.strip(), "line of its own"], data)
            for beside in BESIDE:
                refused(dict(good, **{variable: beside % good[variable]}), [variable], data)
        print(error)
        lines_are_named(good, data)
        good["ETCD_INITIAL_CLUSTER"] = "etcd1=http://127.0.0.1:%d, etcd2=http://127.0.0.1:%d" % (*free_ports(1), peer)
        works(good)  # half of a cluster of two: it waits for the other
        for listed, advertised in (("[::1]", "[0:0::1]"), ("localhost", "127.0.0.1")):
            shutil.rmtree(os.path.dirname(data))
            works(dict(good, ETCD_INITIAL_CLUSTER="etcd2=http://%s:%d" % (listed, peer),
                       ETCD_INITIAL_ADVERTISE_PEER_URLS="http://%s:%d" % (advertised, peer)))
        works(good, says="it has never held a key", status=1)
        works(dict(good, ETCD_INITIAL_CLUSTER=good["ETCD_INITIAL_CLUSTER"].replace("127.0.0.1", "localhost")),
              says="this member is a cluster of one")
    finally:
        shutil.rmtree(root, ignore_errors=True)
    print("%d mistakes refused in %.1f s" % (
        len(FORGOTTEN) + len(good) * (len(REMARKS) + len(BESIDE)), time.monotonic() - begin))


if __name__ == "__main__":
    main()
