#!/usr/bin/env python3
"""What the API of etcd 2 keeps up by itself, as its users expect it: writing for ever does not fill
the quota; clients of etcd 3 that delete everything leave its nodes alone; times to live hold over a
crash; nothing stays of an expired directory; values and lists of any size that etcd takes.

    upkeep_test.py ETCD ETCDCTL
"""
import base64
import concurrent.futures
import http.client
import json
import subprocess
import sys
import threading
import time
import urllib.parse
import urllib.request

from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL = sys.argv[1:3]
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def call(member, method, path, params=None, headers=FORM, timeout=PATIENCE_S):
    connection = http.client.HTTPConnection(member.client, timeout=timeout)
    try:
        body = params if isinstance(params, str) else urllib.parse.urlencode(params or {})
        connection.request(method, "/v2/keys" + path, body, headers)
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read() or b"{}")
    finally:
        connection.close()


def put(member, path, **params):
    status, answer = call(member, "PUT", path, params)
    assert status in (200, 201), (status, str(answer)[:300])
    return answer


def ctl(member, *args):
    return subprocess.run([ETCDCTL, "--endpoints", member.client] + list(args), check=True,
                          capture_output=True, text=True, timeout=PATIENCE_S).stdout


def refresh(member, path, count):
    """Sets one key again and again."""
    connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    body = urllib.parse.urlencode({"value": "x" * 10000})
    for _ in range(count):
        connection.request("PUT", "/v2/keys" + path, body, FORM)
        answer = connection.getresponse()
        text = answer.read()
        assert answer.status in (200, 201), text[:300]


def check_history():
    """Each of these writes used to stay until somebody compacted: 700 were enough."""
    with Cluster(ETCD, flags=["--enable-v2", "--quota-backend-bytes=20971520"]) as cluster:
        member = cluster.members[0]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for done in [pool.submit(refresh, member, "/k%d" % i, 150) for i in range(8)]:
                done.result()
        assert "NOSPACE" not in ctl(member, "alarm", "list")


def check_full():
    """With no room left, deleting works, and watchers hear of it."""
    with Cluster(ETCD, flags=["--enable-v2", "--quota-backend-bytes=4194304"]) as cluster:
        member = cluster.members[0]
        put(member, "/v2-key", value="1")
        full = False
        for i in range(40):
            done = subprocess.run([ETCDCTL, "--endpoints", member.client, "put", "k%d" % i],
                                  input="x" * 200000, capture_output=True, text=True)
            full = full or "space exceeded" in done.stderr
        assert full
        assert call(member, "PUT", "/other", {"value": "1"})[0] == 500
        assert call(member, "DELETE", "/v2-key")[0] == 200
        assert call(member, "GET", "/v2-key")[0] == 404


def gateway(member, method, fields):
    body = json.dumps({name: base64.b64encode(value).decode() for name, value in fields.items()})
    with urllib.request.urlopen("http://%s/v3/kv/%s" % (member.client, method), body.encode(),
                                timeout=PATIENCE_S) as answer:
        return json.loads(answer.read())


def index_of(member):
    with urllib.request.urlopen("http://%s/v2/keys/" % member.client, timeout=PATIENCE_S) as answer:
        return int(answer.headers["X-Etcd-Index"])


def check_clients_of_etcd_3(member):
    put(member, "/mine/a", value="1")
    put(member, "/mine/b", value="2", ttl=500)
    ctl(member, "put", "theirs", "x")
    assert ctl(member, "del", "", "--prefix") == "1\n"
    assert ctl(member, "get", "theirs") == ""
    assert len(call(member, "GET", "/mine")[1]["node"]["nodes"]) == 2
    ctl(member, "put", "again", "x")
    subprocess.run([ETCDCTL, "--endpoints", member.client, "txn"], check=True, text=True,
                   capture_output=True, input='\ndel "" --from-key\n\n\n')
    assert ctl(member, "get", "again") == ""
    assert len(call(member, "GET", "/mine")[1]["node"]["nodes"]) == 2
    # Who names the nodes means them, and watchers of the API hear of it.
    heard, index = [], index_of(member) + 1
    waiter = threading.Thread(target=lambda: heard.append(
        call(member, "GET", "/mine/a?wait=true&waitIndex=%d" % index)[1]))
    waiter.start()
    gateway(member, "deleterange", {"key": b"\0v2/", "range_end": b"\0v20"})
    waiter.join()
    assert heard and heard[0]["action"] == "expire", heard
    assert call(member, "GET", "/mine")[0] == 404


def check_times(cluster, member):
    """A leader gives leases their whole time again; the nodes' own time counts."""
    # A client of etcd 3 may put what is no node among them: it is no hindrance.
    gateway(member, "put", {"key": b"\0v2/a", "value": b"no node"})
    put(member, "/short", value="1", ttl=8)
    put(member, "/long", value="1", ttl=500)
    ages = put(member, "/ages", value="1", ttl=99999999999999)["node"]
    assert ages["expiration"] > "2200" and ages["ttl"] > 10 ** 9, ages
    gateway(member, "put", {"key": b"\0v2/past", "value": b"\x18" + b"\x80" * 9 + b"\x01"})  # expires at INT64_MIN
    assert call(member, "GET", "/past")[1]["node"]["ttl"] == -9223372036
    put(member, "/dir", dir="true", ttl=8)
    put(member, "/dir/left/deep", value="1")
    time.sleep(5)  # time itself is the subject
    member.kill()
    member.start().wait_healthy()
    assert call(member, "GET", "/long")[1]["node"]["ttl"] <= 496, "its time began anew"
    wait_for(lambda: call(member, "GET", "/short")[0] == 404, "the time is up")
    assert call(member, "GET", "/long")[0] == call(member, "GET", "/ages")[0] == 200
    # What lay in the directory has no time of its own. It is not seen, and does not stay.
    wait_for(lambda: call(member, "GET", "/dir")[0] == 404, "the directory's time is up")
    wait_for(lambda: "deep" not in ctl(member, "get", "", "--from-key", "--keys-only", "-w", "fields"),
             "nothing is left in the store")


def check_emptiness():
    """Upkeep takes its time to find what an expired directory has left. That neither hides a node nor counts as one."""
    def fill(directory, count):
        for first in range(0, count, 125):
            client.txn(*[rpc.RequestOp(request_put=rpc.PutRequest(key=b"\0v2/%s\0%d" % (directory, first + n)))
                         for n in range(125)])

    with Cluster(ETCD, flags=["--enable-v2"]) as cluster, Client(member := cluster.members[0]) as client:
        put(member, "/crowd", dir="true")
        fill(b"crowd", 60000)
        put(member, "/d/z", value="kept")
        put(member, "/d/a", dir="true")
        fill(b"d", 10000)
        assert client.delete(b"\0v2/d\x000", end=b"\0v2/d\0:").deleted == 10000
        fill(b"d\0a", 5000)
        put(member, "/d/a", dir="true", prevExist="true", ttl=1)
        wait_for(lambda: call(member, "GET", "/d/a")[0] == 404, "the directory's time is up")
        assert call(member, "DELETE", "/d?dir=true")[1].get("errorCode") == 108
        assert call(member, "DELETE", "/d/z")[1]["prevNode"]["value"] == "kept"
        assert call(member, "DELETE", "/d?dir=true")[0] == 200


def check_sizes(member):
    large = "x" * 1700000
    for letter in "ab":
        answer = put(member, "/large", value=letter + large)
        assert answer["node"]["value"] == letter + large
    # In JSON each of these characters takes six bytes: 80 MB.
    for i in range(8):
        status, answer = call(member, "PUT", "/list/%d" % i,
                              "noValueOnSuccess=true&value=" + "<" * len(large))
        assert status == 201, answer
    status, answer = call(member, "GET", "/list")
    assert status == 200
    assert [len(node["value"]) for node in answer["node"]["nodes"]] == [len(large)] * 8
    assert call(member, "DELETE", "/list?recursive=true")[0] == 200


def check_media_type(member):
    status, answer = call(member, "PUT", "/typed", {"value": "kept"},
                          {"Content-Type": "Application/X-WWW-Form-URLencoded; charset=UTF-8"})
    assert status == 201 and answer["node"]["value"] == "kept", answer
    status, answer = call(member, "PUT", "/typed", {"value": "x"}, {"Content-Type": "text/plain"})
    assert status == 200 and answer["node"]["value"] == "", answer


def main():
    check_history()
    check_full()
    check_emptiness()
    with Cluster(ETCD, flags=["--enable-v2"]) as cluster:
        member = cluster.members[0]
        check_media_type(member)
        check_clients_of_etcd_3(member)
        check_times(cluster, member)
        check_sizes(member)
    print("ok")


if __name__ == "__main__":
    main()
