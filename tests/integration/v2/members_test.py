#!/usr/bin/env python3
"""/v2/members and /v2/stats of ours beside another etcd's: the same requests to each, equal answers.

    members_test.py ETCD [--other ETCD]    (Debian's etcd unless named)
"""
import argparse
import datetime
import http.client
import json
import re
import sys
import time

from harness.client import Client, wait_leader
from harness.cluster import Cluster, debian_etcd
from harness.waiting import PATIENCE_S, wait_for

JSON = "application/json"
# method, path, content type, body; {ID}: of the member that was added.
REQUESTS = [
    ("GET", "/v2/members", None, None),
    ("GET", "/v2/members/", None, None),
    ("GET", "/v2/members/leader", None, None),
    ("GET", "/v2/members/other", None, None),
    ("GET", "/v2/members/a/b", None, None),
    ("HEAD", "/v2/members", None, None),
    ("PATCH", "/v2/members", None, None),
    ("POST", "/v2/members", "text/plain", '{"peerURLs":["http://127.0.0.1:9"]}'),
    ("POST", "/v2/members", None, '{"peerURLs":["http://127.0.0.1:9"]}'),
    ("POST", "/v2/members", JSON, '{"peerURLs":[]}'),
    ("POST", "/v2/members", JSON, '{}'),
    ("POST", "/v2/members", JSON, '{"peerURLs":["ftp://127.0.0.1:9"]}'),
    ("POST", "/v2/members", JSON, '{"peerURLs":["http://127.0.0.1"]}'),
    ("POST", "/v2/members", JSON, '{"peerURLs":["http://127.0.0.1:9/path"]}'),
    ("POST", "/v2/members", JSON, '{"peerURLs":["{OWN}"]}'),
    ("POST", "/v2/members", JSON, '{"peerURLs":["http://127.0.0.1:9","http://127.0.0.1:8"]}'),
    ("GET", "/v2/members", None, None),
    ("PUT", "/v2/members/{ID}", JSON, '{"peerURLs":["http://127.0.0.1:7"]}'),
    ("PUT", "/v2/members/{ID}", JSON, '{"peerURLs":["{OWN}"]}'),
    ("PUT", "/v2/members/{ID}", JSON, '{"peerURLs":["x"]}'),
    ("PUT", "/v2/members/{ID}", JSON, '{"peerURLs":[]}'),
    ("PUT", "/v2/members/{ID}", "text/xml", '{"peerURLs":["http://127.0.0.1:6"]}'),
    ("PUT", "/v2/members/1234", JSON, '{"peerURLs":["http://127.0.0.1:6"]}'),
    ("PUT", "/v2/members/zz", JSON, '{"peerURLs":["http://127.0.0.1:6"]}'),
    ("PUT", "/v2/members", JSON, '{"peerURLs":["http://127.0.0.1:6"]}'),
    ("GET", "/v2/members", None, None),
    ("DELETE", "/v2/members/1234", None, None),
    ("DELETE", "/v2/members/zz", None, None),
    ("DELETE", "/v2/members", None, None),
    ("DELETE", "/v2/members/{ID}", None, None),
    ("DELETE", "/v2/members/{ID}", None, None),
    ("PUT", "/v2/members/{ID}", JSON, '{"peerURLs":["http://127.0.0.1:6"]}'),
    ("GET", "/v2/members", None, None),
]


def ask(member, method, path, content_type, body):
    connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    headers = {"Content-Type": content_type} if content_type else {}
    connection.request(method, path, body, headers)
    answer = connection.getresponse()
    text = answer.read().decode()
    return answer.status, text, [answer.getheader(h) is not None for h in (
        "X-Etcd-Cluster-ID", "Allow")], (answer.getheader("Content-Type") or "").split(";")[0]


def fields_of(page):
    """etcd leaves out a rate that is zero."""
    return {name: isinstance(value, dict) and fields_of(value) for name, value in page.items() if "Rate" not in name}


def statistics(cluster):
    """Monitoring scripts look up these fields, and count the followers."""
    def pages(name):
        return [json.loads(ask(m, "GET", "/v2/stats/" + name, None, None)[1]) for m in cluster.members]
    selves = pages("self")
    leader = wait_for(lambda: [page for page in pages("leader") if "followers" in page], "a member leads")[0]
    assert {leader["leader"], *leader["followers"]} == {page["id"] for page in selves}, leader
    started = datetime.datetime.fromisoformat(selves[0]["startTime"]).timestamp()
    assert abs(started - cluster.members[0].metric("process_start_time_seconds")) < PATIENCE_S, selves[0]
    return [fields_of(page) for page in [*selves, *leader["followers"].values()]]


def check_measured(cluster):
    """Counts and rates follow the writes, and latencies vary."""
    def page(member, name):
        return json.loads(ask(member, "GET", "/v2/stats/" + name, None, None)[1])

    def shows_writes():
        leader = wait_leader(cluster.members)
        follower = next(member for member in cluster.members if member is not leader)
        with Client(leader) as client:
            client.put(b"key", b"v" * 1000, wait=True)
        ends = {"send": page(leader, "self"), "recv": page(follower, "self")}
        link = page(leader, "leader").get("followers", {}).get(ends["recv"]["id"])
        return link and link["counts"]["success"] > 50 and link["latency"]["standardDeviation"] > 0 and all(
            end[way + "AppendRequestCnt"] > 50 and end.get(way + "BandwidthRate", 0) > 100 * end.get(way + "PkgRate", 0) > 0
            for way, end in ends.items()) and link["latency"]
    latency = wait_for(shows_writes, "the statistics show the writes")
    assert all(0 < latency["minimum"] <= latency[name] <= latency["maximum"] for name in ("current", "average")), latency


def answers(binary, is_etcd):
    told = []
    # Ours serves these pages without the flag.
    with Cluster(binary, 3, flags=["--enable-v2"] if is_etcd else []) as cluster:
        member, added = cluster.members[0], "0"
        wait_for(lambda: '"clientURLs":[]' not in ask(member, "GET", "/v2/members", None, None)[1],
                 "all have told their URLs")
        told.append(statistics(cluster))
        check_measured(cluster)
        names = {m.name: m for m in cluster.members}
        for method, path, content_type, body in REQUESTS:
            def once():
                fill = lambda t: t and t.replace("{ID}", added).replace("{OWN}", member.peer_url)
                begin = time.monotonic()
                answer = ask(member, method, fill(path), content_type, fill(body))
                if is_etcd and answer[0] == 500 and time.monotonic() - begin > 3:
                    return None  # etcd drops a change that follows another closely, and times out
                # Refused until the members have known each other for a while.
                return answer if answer[0] != 500 or method != "POST" else None
            status, text, headers, kind = wait_for(once, "%s %s %s" % (method, path, body))
            if method == "POST" and status == 201:
                added = re.search(r'"id":"([0-9a-f]+)"', text).group(1)
            text = text.replace(added, "{ID}") if added != "0" else text
            for name, one in names.items():
                text = text.replace(one.peer_url, name + "-peer").replace(one.client, name)
            text = re.sub(r'"id":"[0-9a-f]+"', '"id":"ID"', text)
            if "leader" in path:  # whoever leads
                text = re.sub(r"m\d", "mN", text)
            text = "".join(sorted(re.split(r"([{}\[\],])", text)))
            told.append((method, path, content_type, body, status, text, headers, kind))
    return told


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--other")
    args = parser.parse_args()
    different = 0
    theirs = answers(args.other or debian_etcd(), is_etcd=True)
    for ours, other in zip(answers(args.etcd, is_etcd=False), theirs, strict=True):
        if ours != other:
            different += 1
            print("theirs: %s\nours:   %s" % (other, ours))
    print("%d compared, %d different" % (len(theirs), different))
    return 1 if different else 0


if __name__ == "__main__":
    sys.exit(main())
