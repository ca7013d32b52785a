"""The doctor on loopback: sound clusters, sick members, members that run etcd, and its safety rules.

    cluster_test.py ETCD ETCDCTL ETCDUTL SOUND_HOST [CASE...]
"""
import concurrent.futures
import http.server
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import urllib.request

from harness.certificates import make_certificates
from harness.cluster import Cluster, debian_etcd, free_ports, has_ipv6, http_get
from harness.findings import Report
from harness.membership import Seeded, add, enable_users, new_member, remove, wait_voter
from harness.programs import clean_environment, etcdctl, preloading, run
from harness.verdict import run_cases, skip_part
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL, ETCDUTL, SOUND_HOST = map(os.path.abspath, sys.argv[1:5])
SOUND = preloading(SOUND_HOST) | {"ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
FLAGS = ["--auto-compaction-retention=1h", "--election-timeout=2000", "--bcrypt-cost=4"]
SUBJECTS = ["settings", "ports", "agreement", "clocks", "disk", "upkeep"]


def new_cluster(binary=ETCD, members=3, flags=(), **more):
    cluster = Cluster(binary, members, FLAGS + list(flags), **more)
    for member in cluster.members:
        member.environment = SOUND if member.binary == ETCD else {}
    return cluster


def host_command(member, *words):
    return [ETCD, "doctor", *words, *member.args()[1:]]


def on_host(member, *words):
    done = run(*host_command(member, "-w", "json", *words), status=None, environment=SOUND)
    return Report(done.returncode, done.stdout, done.stderr)


def as_client(endpoints, *words):
    done = etcdctl(ETCDCTL, endpoints, "doctor", "-w", "json", *words, status=None)
    return Report(done.returncode, done.stdout, done.stderr)


def expect(report, condition):
    assert condition(report), report
    return report


def complaints(report):
    """A busy machine does have slow links. That warning takes the place of the clocks' line."""
    return [finding["rule"] for finding in report.complaints() if finding["rule"] != "slow-link"]


def all_is_well(report):
    passed = {finding["rule"] for finding in report.of("ok")} | ({"clocks"} if report.has("warn", "slow-link") else set())
    return passed == set(SUBJECTS) and not complaints(report) and not report.of("unknown")


def files_below(folder):
    return sorted(os.path.join(parent, name) for parent, folders, files in os.walk(folder) for name in folders + files)


def all_wait(members):
    """Runs `etcd doctor --wait` for each at once."""
    with concurrent.futures.ThreadPoolExecutor(len(members)) as pool:
        return list(pool.map(lambda member: on_host(member, "--wait", "100s"), members))


def sound_before_and_after_the_start():
    cluster = new_cluster()
    first = cluster.members[0]
    expect(on_host(first), lambda report: not complaints(report) and report.has("unknown", "refused", "--wait"))
    expect(all_wait(cluster.members), lambda reports: all(map(all_is_well, reports)))
    assert files_below(cluster.dir) == []
    with cluster:
        expect(as_client(first), all_is_well)
        expect(on_host(first), all_is_well)
        text = etcdctl(ETCDCTL, first, "doctor", status=None).stdout
        assert re.fullmatch(r"((ok  |warn|fail|unknown)  \S.*  \S.*\n)+", text), text
        assert not first.log_lines("different settings")
        assert http_get(first.peer_url + "/doctor/other")[0] == 404
        page = http_get(first.peer_url + "/doctor/links")[1]
        assert '"links"' in page and cluster.dir not in page and '"%s"' % cluster.token not in page, page

        last = cluster.members[2]
        last.signal(signal.SIGSTOP)
        expect(as_client(first), lambda report: report.has("fail", "mute", "m0, m1 → m2:"))
        # The call waits for the frozen member, and its own member stops meanwhile.
        asking = subprocess.Popen([ETCDCTL, "--endpoints", cluster.members[1].client, "doctor"],
                                  stdout=subprocess.DEVNULL, env=clean_environment())
        wait_for(lambda: asking.poll() is not None or cluster.members[1].metrics().get(
            'grpc_server_started_total{grpc_method="Examine",grpc_service="coraclepb.Inspect",grpc_type="unary"}', 0) > 0,
            "the call has begun")
        cluster.members[1].stop()
        assert asking.wait() == 1
        last.kill()
        wait_for(lambda: not first.metric("etcd_server_has_leader"), "it has lost its leader")
        expect(on_host(first), lambda report: report.has("fail", "no-leader", "m0") and
               report.has("fail", "refused", "m0 → m2:", "Start the member") and report.has("unknown", "unheard", "m1", "m2"))
        assert on_host(last).has("fail", "stopped", "m2")


def a_stand_in_is_no_member():
    cluster = new_cluster(members=2)
    waiting, real = cluster.members
    doctor = subprocess.Popen(host_command(waiting, "--wait=10m"), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True, env=clean_environment(**SOUND))
    try:
        assert doctor.stderr.readline() == "waiting for m1\n"
        for path in ("/members", "/version", "/raft/probing", "/raft/stream/message/1", "/"):
            assert http_get(waiting.peer_url + path)[0] == 503, path
        for path in ("/health", "/doctor"):
            assert http_get("http://" + waiting.client + path)[0] == 503, path
        assert "etcd doctor" in etcdctl(ETCDCTL, waiting, "put", "a", "b", "--command-timeout=20s", status=1).stderr
        real.start()
        assert "2 voters survive no more failures than 1" in doctor.communicate(timeout=2 * PATIENCE_S)[0]
    finally:
        doctor.kill()
    waiting.start().wait_healthy()
    cluster.stop()


def peer_page(member, certificates, name, path):
    """As http_get, with the certificate of that name."""
    context = ssl.create_default_context(cafile=os.path.join(certificates, "peer-ca.crt"))
    if name:
        context.load_cert_chain(*(os.path.join(certificates, name + suffix) for suffix in (".crt", ".key")))
    try:
        with urllib.request.urlopen(member.peer_url + path, timeout=PATIENCE_S, context=context) as answer:
            return answer.status, answer.read().decode()
    except OSError as e:
        return getattr(e, "code", 0), str(e)


def with_tls_and_users():
    certificates = make_certificates(ETCDUTL)
    key = os.path.join(certificates, "member.key")
    cluster = new_cluster(tls=certificates, flags=["--auth-token=jwt,sign-method=ES256,priv-key=" + key])
    first = cluster.members[0]
    expect(all_wait(cluster.members), lambda reports: all(map(all_is_well, reports)))
    with cluster:
        root = enable_users(first)
        etcdctl(ETCDCTL, first, root, "user", "add", "guest:guest", "--command-timeout=20s")
        expect(as_client(first, root), all_is_well)
        expect(on_host(first), all_is_well)
        for login, reason in (([], "user name is empty"), (["--user=guest:guest"], "permission denied")):
            report = expect(as_client(first, *login), lambda report: report.has("fail", "denied", reason))
            assert not report.of("ok"), report
        # The pages are on the peer port alone, and there only for the holders of a member's certificate.
        for path in ("/doctor", "/doctor/links"):
            assert http_get("http://" + first.client + path)[0] in (401, 404)
            for name, status in ((None, 0), ("root", 0), ("member-peer", 200)):
                assert peer_page(first, certificates, name, path)[0] == status, (name, path)
        page = peer_page(first, certificates, "member-peer", "/doctor/links")[1]
        assert re.search(r'"jwt ES256 key [0-9a-f]{8}"', page) and certificates not in page, page


def with_ipv6_and_automatic_tls():
    if not has_ipv6():
        skip_part("no IPv6")
        return
    cluster = new_cluster(flags=["--peer-auto-tls"])
    for member in cluster.members:
        member.client = member.client.replace("127.0.0.1", "[::1]")
        member.peer_url = member.listen_peer_url = member.peer_url.replace("http://127.0.0.1", "https://[::1]")
    expect(all_wait(cluster.members), lambda reports: all(map(all_is_well, reports)))
    assert files_below(cluster.dir) == []
    with cluster:
        expect(as_client(cluster.members[0]), all_is_well)


def hosts_begin_apart_with_automatic_tls():
    """The first doctor waits for longer than the second after which it looks at its TLS files again."""
    cluster = new_cluster(flags=["--peer-auto-tls"])
    for member in cluster.members:
        member.peer_url = member.listen_peer_url = member.peer_url.replace("http:", "https:")
    first, *others = cluster.members
    with concurrent.futures.ThreadPoolExecutor() as pool:
        early = pool.submit(on_host, first, "--wait", "100s")
        time.sleep(3)
        for report in (*all_wait(others), early.result()):
            expect(report, all_is_well)


def endpoints_of_two_clusters():
    """Their members have the same name."""
    for program in (ETCD, debian_etcd()):
        with new_cluster(program, 1) as one, new_cluster(program, 1) as other:
            both = one.endpoints() + "," + other.endpoints()
            expect(as_client(both), lambda report: report.has("fail", "cluster-id", "--endpoints"))
            done = etcdctl(ETCDCTL, both, "endpoint", "health")
            assert done.stdout.count("is healthy") == 2 and "belong to different clusters" in done.stderr, done
            assert not etcdctl(ETCDCTL, one.endpoints() + ",http://" + one.endpoints(), "endpoint", "health").stderr


def a_cluster_and_its_restored_copy():
    """They have the same IDs too."""
    with new_cluster(members=1) as cluster:
        member, copy = cluster.members[0], new_cluster(members=1).members[0]
        copy.peer_url, saved = member.peer_url, cluster.dir + "/saved.db"
        etcdctl(ETCDCTL, member, "put", "k", "v")
        etcdctl(ETCDCTL, member, "snapshot", "save", saved)
        run(ETCDUTL, "snapshot", "restore", saved, "--data-dir", copy.dir, "--name", copy.name, "--initial-cluster-token",
            cluster.token, "--initial-cluster", cluster.initial_cluster(), "--initial-advertise-peer-urls", copy.peer_url,
            "--bump-revision=0")
        with copy.cluster:
            expect(as_client(member.client + "," + copy.client), lambda report: report.has("fail", "origin"))


def settings_that_differ():
    cluster = new_cluster()
    first, _, odd = cluster.members
    odd.flags = ["--max-request-bytes=1000000", "--quota-backend-bytes=1000000000"]
    with cluster:
        line = first.wait_for_log("another member has different settings")
        assert "--max-request-bytes is 1572864 here and 1000000 there" in line and "--quota-backend-bytes" in line, line
        expect(as_client(first), lambda report: report.has("warn", "differs", "1572864 on m0, m1; 1000000 on m2"))
        mark = odd.log_size()
        odd.stop()
        odd.start().wait_for_log("another member has different settings", count=2, since=mark)
        odd.flags = []
        expect(on_host(odd), lambda report: report.has("warn", "restart", "--max-request-bytes 1000000"))
        first.stop()
        assert len(first.log_lines("different settings")) == 1


def after_members_have_changed():
    """The member list counts, and not the settings of the first start."""
    cluster = new_cluster(flags=["--strict-reconfig-check=false"])
    first, _, last = cluster.members
    founders = cluster.initial_cluster()
    cluster.initial_cluster = lambda: founders
    with cluster:
        new = new_member(cluster, "new", ETCD, Seeded)
        new.environment = SOUND
        expect(on_host(new), lambda report: report.has("fail", "join", "etcdctl member add"))
        remove(cluster, first, last)
        last.may_exit(0, 1).finish()
        add(cluster, first, new, "--learner")
        expect(as_client(first), lambda report: report.has("fail", "refused", "has never run"))
        expect(on_host(new), lambda report: not report.of("fail"))
        wait_voter(new.start())
        expect(on_host(first), all_is_well)
        first.stop()
        expect(on_host(first), lambda report: complaints(report) == ["stopped"])


def beside_etcd():
    cluster = new_cluster([ETCD, debian_etcd(), debian_etcd()])
    ours, theirs, odd = cluster.members
    odd.flags = ["--quota-backend-bytes=1000000000"]

    def knows(report):
        return (report.has("warn", "differs", "2147483648 on m0, m1; 1000000000 on m2") and
                report.has("warn", "version", "3.7 on m0; 3.4 on m1, m2") and report.has("unknown", "etcd", "m1, m2") and
                (report.has("ok", "clocks") or report.has("warn", "slow-link")) and not report.of("fail"))
    with cluster:
        for ask in (lambda: as_client(ours), lambda: as_client(theirs), lambda: on_host(ours), lambda: on_host(theirs)):
            expect(ask(), knows)
        ours.stop()
        expect(as_client(theirs), lambda report: report.has("fail", "refused", "etcdctl → m0:") and
               report.has("unknown", "clocks") and report.has("unknown", "untried", "m1, m2"))


def a_stranger_at_a_peer_url():
    """Its words stay text, and it cannot send the doctor to another host."""
    class Stranger(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        body = b""

        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Length", str(len(self.body)))
            self.end_headers()
            self.wfile.write(self.body)

        def log_message(self, *unused):
            pass

    cluster = new_cluster(members=2)
    ours, other = cluster.members
    port, = free_ports(1)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", int(other.peer_url.rsplit(":", 1)[1])), Stranger)
    server.handle_error = lambda *unused: None
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with socket.create_server(("127.0.0.2", port)) as elsewhere:
        url = "http://127.0.0.2:%d" % port
        Stranger.body = json.dumps({"version": "3.7.0", "name": "a\x1b[2J\nfail\u202e", "client_urls": [url],
                                    "members": [{"name": "x", "peer_urls": [url]}]}).encode()
        expect(on_host(ours), lambda report: report.has("fail", "wrong-member", "named a?[2J?fail?"))
        for body in (b"<html>", b"{}", b"[" * 100000, b" " * 2000000):
            Stranger.body = body
            expect(on_host(ours), lambda report: report.has("fail", "stranger"))
        elsewhere.setblocking(False)
        try:
            elsewhere.accept()
            raise AssertionError("the doctor has dialled a URL that is in no list of its own")
        except BlockingIOError:
            pass
    server.shutdown()
    cluster.stop()


def wrong_use():
    assert "--wait" in run(ETCD, "doctor", "--help").stdout
    for words in (["--wait", "soon"], ["-w", "table"], ["--settings", "/nonexistent"], ["--wait"]):
        assert run(ETCD, "doctor", *words, status=2).stderr.startswith("Error: "), words
    assert "would not start: flag provided but not defined: -nmae" in run(ETCD, "doctor", "--nmae=a", status=1).stdout
    assert as_client("127.0.0.1:%d" % free_ports(1)[0]).has("fail", "refused")


if __name__ == "__main__":
    run_cases([sound_before_and_after_the_start, a_stand_in_is_no_member, with_tls_and_users, with_ipv6_and_automatic_tls,
               hosts_begin_apart_with_automatic_tls, endpoints_of_two_clusters, a_cluster_and_its_restored_copy,
               settings_that_differ, after_members_have_changed, beside_etcd, a_stranger_at_a_peer_url, wrong_use],
              only=sys.argv[5:], at_once=3)
