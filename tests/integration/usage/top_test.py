#!/usr/bin/env python3
"""etcdctl top and Inspect.Top.

    top_test.py ETCD [CASE...]
"""
import contextlib
import http.client
import json
import queue
import re
import signal
import sys
import time

from harness import foreign
from harness.certificates import make_certificates
from harness.client import Client, b64, error_of, post, rpc, try_post
from harness.cluster import Cluster, free_ports, has_ipv6, http_get
from harness.programs import etcdctl
from harness.proxies import Proxy
from harness.terminal import OnTerminal
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import PATIENCE_S, wait_for

from common import NASTY, NASTY_SHOWN, assert_harmless, bytes_in, numbers

ETCD = sys.argv[1]
ETCDCTL = ETCD + "ctl"


def ctl(endpoints, *words, **options):
    return etcdctl(ETCDCTL, endpoints, "--command-timeout=60s", "--dial-timeout=30s", *words, **options)


def by_name(answer):
    """{name, or name@address: row}, heaviest first"""
    return {bytes_in(row, "name") + (b"@" + row["address"].encode() if "address" in row else b""): row
            for row in answer.get("rows", [])}


def top(member, by, limit=1000):
    return by_name(post(member, "coracle/top", {"by": by, "limit": limit}))


def wait_counts(member, by, name, **counts):
    """A call is counted just after its answer has left, and a stream twice a second."""
    def row():
        return top(member, by).get(name, {})
    wait_for(lambda: numbers(row(), *counts) == tuple(counts.values()), lambda: "%s in %s: %s" % (counts, name, row()))
    return row()


@contextlib.contextmanager
def watching(client, *keys):
    requests = queue.Queue()
    answers = client.watch.Watch(iter(requests.get, None))
    for key in keys:
        requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key)))
        assert next(answers).created
    yield answers
    answers.cancel()
    requests.put(None)


def counts_what_happened():
    with Cluster(ETCD, flags=["--enable-v2"]) as cluster, contextlib.ExitStack() as stack:
        member = cluster.members[0]
        clients = [stack.enter_context(Client(member)) for _ in range(3)]  # one on each front
        for i in range(9):
            clients[i % 3].put(b"/registry/pods/default/%d" % i, b"v" * 10000)
        pods = wait_counts(member, "PREFIX", b"/registry/pods/", calls=9, errors=0, missed_cpu_ns=0)
        assert 90000 < int(pods["written_bytes"]) < 91000 and int(pods["sent_bytes"]) < 1000, pods
        wait_counts(member, "METHOD", b"etcdserverpb.KV/Put", calls=9, written_bytes=int(pods["written_bytes"]))
        listed = clients[0].get(b"/registry/pods/", end=b"/registry/pods0")
        wait_counts(member, "METHOD", b"etcdserverpb.KV/Range", calls=1, sent_bytes=listed.ByteSize(), written_bytes=0)

        put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"/nested/k"))
        clients[0].txn(rpc.RequestOp(request_txn=rpc.TxnRequest(success=[put])))
        clients[0].txn()
        assert error_of(clients[0].put, b"/failing/k", lease=7)
        clients[0].delete(b"flat")
        clients[0].get(b"/long/" + b"x" * 100 + b"/k")
        post(member, "kv/range", {"key": b64("json/k")})
        for prefix, errors in (b"/nested/", 0), (b"/failing/", 1), (b"", 0), (b"/long/", 0), (b"json/", 0):
            wait_counts(member, "PREFIX", prefix, calls=1, errors=errors)
        page = http_get("http://%s/v2/keys/" % member.client)[1]
        wait_counts(member, "METHOD", b"/v2/keys", calls=1, sent_bytes=len(page))
        assert try_post(member, "coracle/top", {"by": 3})[0] == 400
        assert not [name for name in member.metrics() if "registry" in name or "127.0.0.1" in name]


def counts_open_streams():
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        member = cluster.members[0]
        with watching(client, b"/one/a/1", b"/one/a/2") as one, watching(client, b"/two/a/1", b"/two/b/1") as two:
            client.put(b"/one/a/1", b"v" * 50000)
            client.put(b"/two/b/1", b"v" * 900000)
            assert next(one).events and next(two).events
            # The events of watchers with different prefixes count for what these have in common.
            for prefix, size in (b"/one/a/", 50000), (b"/two/", 900000):
                wait_for(lambda: size < numbers(top(member, "PREFIX").get(prefix, {}), "sent_bytes")[0] < size + 1000,
                         lambda: top(member, "PREFIX"))
            for prefix, watches in (b"/one/a/", 2), (b"/two/a/", 1), (b"/two/b/", 1), (b"/two/", 0):
                wait_counts(member, "PREFIX", prefix, watches=watches)
            wait_counts(member, "CLIENT", b"@127.0.0.1", watches=4)


def read_from(member, address, key, times=1):
    with contextlib.closing(http.client.HTTPConnection(member.client, timeout=PATIENCE_S,
                                                       source_address=(address, 0))) as connection:
        for _ in range(times):
            connection.request("POST", "/v3/kv/range", json.dumps({"key": b64(key), "serializable": True}).encode())
            connection.getresponse().read()


def finds_one_among_5000():
    """The heavy client comes when the tables are full, and causes 2 % of the load."""
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        for i in range(5000):
            read_from(member, "127.1.%d.%d" % (i // 250, 1 + i % 250), "/light/%d/k" % i)
            if i >= 4000 and i % 10 == 0:
                read_from(member, "127.2.0.1", "/heavy/one/k")
        for by, heavy in ("CLIENT", b"@127.2.0.1"), ("PREFIX", b"/heavy/one/"):
            rows = top(member, by)
            rows.pop(b"@127.0.0.1", None)  # the harness
            (name, row), *others = rows.items()
            assert name == heavy and 50 < int(row["calls"]) <= 100, (name, row)
            assert len(others) > 900 and all(other["calls"] == "1" for _, other in others), others


def add_users(member):
    names = {"root": "root", NASTY[:-1].decode(): NASTY_SHOWN[:-4], "u" * 100: "u" * 64 + "..."}
    for name in names:
        post(member, "auth/user/add", {"name": name, "password": "secret"})
    post(member, "auth/user/grant", {"user": "root", "role": "root"})
    post(member, "auth/enable")
    return names


def charges_only_the_first_login():
    with Cluster(ETCD, flags=["--bcrypt-cost=10"]) as cluster:
        member = cluster.members[0]
        add_users(member)
        for _ in range(20):
            post(member, "auth/authenticate", {"name": "root", "password": "secret"})

        def logins():
            shown = ctl(member, "--user=root:secret", "top", "--by=method", "-w", "json").stdout
            return by_name(json.loads(shown)).get(b"etcdserverpb.Auth/Authenticate", {})
        wait_for(lambda: logins().get("calls", 0) >= 20, logins)
        assert 60e6 < logins()["cpu_ns"] < 600e6, logins()  # one bcrypt counts as 61 ms


def names_users_behind_a_proxy():
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster, Proxy(cluster) as proxy, Client(proxy) as client:
        member = cluster.members[0]
        names = add_users(member)
        for name in names:
            token = post(member, "auth/authenticate", {"name": name, "password": "secret"})["token"]
            error_of(client.kv.Put, rpc.PutRequest(key=NASTY + b"/k", value=b"secret"), metadata=[("token", token)])

        def shown(*words):
            return ctl(proxy, "--user=root:secret", "top", *words).stdout
        wanted = [re.escape(name) + '"?@127.0.0.1\n' for name in names.values()]
        wait_for(lambda: (text := shown()) and all(re.search(name, text) for name in wanted), shown)
        text = shown() + shown("--by=prefix")
        assert '  "%s/"\n' % NASTY_SHOWN in text and "secret" not in text, text
        assert_harmless(text)
        logins = by_name(json.loads(shown("--by=method", "-w", "json")))[b"etcdserverpb.Auth/Authenticate"]
        assert logins["cpu_ns"] > 500000 * len(names), logins
        for command in "top", "du":
            for words, why in ([], "user name is empty"), (["--user=%s:secret" % ("u" * 100)], "permission denied"):
                done = ctl(proxy, *words, command, status=1)
                assert why in done.stderr and not done.stdout, done


def names_certificates_and_addresses():
    folder = make_certificates(ETCD + "utl")
    cluster = Cluster(ETCD, tls=folder, flags=["--client-cert-auth"])
    member = cluster.members[0]
    others = {"unix://%s/socket:0" % cluster.dir: "unix"}
    if has_ipv6():
        others["http://[::1]:%d" % free_ports(1)[0]] = "::1"
    else:
        skip_part("clients over IPv6")
    member.flags = ["--listen-client-urls", ",".join(["http://" + member.client, "https://" + member.secure_client,
                                                      *others])]
    with cluster:
        for endpoint in others:
            ctl(endpoint, "put", "k", "v")
        ctl("https://" + member.secure_client, "put", "k", "v", "--cacert=%s/ca.crt" % folder,
            "--cert=%s/root.crt" % folder, "--key=%s/root.key" % folder)
        for name in [b"root@127.0.0.1"] + [b"@" + address.encode() for address in others.values()]:
            wait_counts(member, "CLIENT", name, calls=1)


def adds_up_a_mixed_cluster():
    try:
        etcd = foreign.build("etcd-3.7")
    except foreign.Unavailable as reason:
        skip_part("top beside etcd 3.7: %s" % reason)
        return
    with Cluster([ETCD, ETCD, etcd]) as cluster:
        first, second, theirs = cluster.members
        for member, times in (first, 3), (second, 4), (theirs, 5):
            read_from(member, "127.0.0.9", "/sum/k", times)
        wait_counts(first, "PREFIX", b"/sum/", calls=3)
        wait_counts(second, "PREFIX", b"/sum/", calls=4)

        def calls(endpoints, *words, **options):
            done = ctl(endpoints, "top", "-w", "json", *words, **options)
            return by_name(json.loads(done.stdout))[b"@127.0.0.9"]["calls"], done.stderr

        count, said = calls(first, "--cluster")
        assert count == 7 and said.startswith("Missing: http://%s does not count" % theirs.client), said
        assert calls("%s,http://%s" % (first.client, first.client)) == (3, "")
        assert "runs etcd" in ctl(theirs, "top", status=1).stderr
        second.kill()
        theirs.kill()
        assert calls(first) == (3, "")  # without a quorum
        ctl(first, "du")
        done = ctl(first.client + "," + second.client, "top", "--command-timeout=2s", status=1)
        assert "%s: context deadline exceeded" % second.client in done.stderr, done


def refreshes_on_a_terminal():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        command = [ETCDCTL, "--endpoints", member.client, "top", "--by=prefix"]
        run = OnTerminal(*command, "--interval=100ms", "--command-timeout=10s", rows=8, columns=90)
        run.wait_for("(all)")
        for i in range(10):
            read_from(member, "127.0.0.1", NASTY + b"/%s%d/" % (b"x" * 30, i))
        run.wait_for(NASTY_SHOWN[:12])
        for once in OnTerminal(*command, "--once"), OnTerminal(*command, environment={"TERM": "dumb"}):
            assert once.end()[0] == 0
            assert_harmless(once.text())
        member.kill()
        run.wait_for("Missing: cannot connect to %s: connection refused" % member.client)
        member.start().wait_healthy()
        read_from(member, "127.0.0.1", "/again/k")
        run.wait_for("/again/")
        for picture in run.end(signal.SIGINT)[1].split("\x1b[H"):
            lines = re.sub(r"\x1b\[[KJ]", "", picture).splitlines()
            assert_harmless("\n".join(lines))
            assert len(lines) < 8 and all(len(line) < 90 for line in lines), lines


def forgets_after_a_minute():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        begin = time.monotonic()
        read_from(member, "127.0.0.9", "/old/k")
        wait_counts(member, "PREFIX", b"/old/", calls=1)
        wait_for(lambda: time.sleep(0.5) or b"/old/" not in top(member, "PREFIX"), "it is forgotten", 60 + PATIENCE_S)
        assert time.monotonic() - begin >= 45
        read_from(member, "127.0.0.9", "/old/k")  # into the tables that held it before
        wait_counts(member, "PREFIX", b"/old/", calls=1)
        assert 45000 <= int(post(member, "coracle/top")["window_ms"]) <= 60000


if __name__ == "__main__":
    ORDINARY = [counts_what_happened, counts_open_streams, finds_one_among_5000, names_users_behind_a_proxy,
                charges_only_the_first_login, names_certificates_and_addresses, adds_up_a_mixed_cluster, refreshes_on_a_terminal]
    run_cases(ORDINARY + [forgets_after_a_minute], only=sys.argv[2:] or [case.__name__ for case in ORDINARY])
    leave()
