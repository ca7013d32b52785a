"""etcdctl dashboard in front of members with mTLS and users: what it passes, and to whom.

    dashboard_test.py BUILD
"""
import contextlib
import http.client
import json
import re
import signal
import socket

from harness.certificates import make_certificates
from harness.client import b64
from harness.cluster import Cluster
from harness.programs import Live
from harness.waiting import PATIENCE_S, wait_for

from ops_common import BIN, ETCD, ctl, enable_auth, run
from status_common import PASSWORD, add_user, as_root, parameter

PKI = make_certificates(BIN / "etcdutl")
TLS = [f"--cacert={PKI}/ca.crt", f"--cert={PKI}/root.crt", f"--key={PKI}/root.key"]
LOGIN = "--user=root:" + PASSWORD
READ = "range?q=" + parameter({"key": b64(b"k")})
WATCH = "watch?q=" + parameter({"create_request": {"key": b64(b"k")}})
WATCHERS = "etcd_debugging_mvcc_watcher_total"


class Dashboard:
    def __init__(self, members, *flags):
        endpoints = ",".join("https://" + member.secure_client for member in members)
        self.live = Live(BIN / "etcdctl", endpoints, ["dashboard", "--command-timeout=30s", *TLS, *flags])
        port, self.secret, self.shown = wait_for(
            lambda: re.fullmatch(r"http://127\.0\.0\.1:(\d+)/(\w{32})/(.*)/\n", self.live.text()), self.live.errors).groups()
        self.port = int(port)

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        assert self.live.end(signal.SIGINT)[0] == 0, self.live.errors()

    @contextlib.contextmanager
    def open(self, path, headers=(), verb="GET", body=None):
        target = path if path.startswith("/") else f"/{self.secret}/{self.shown}/{path}"
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)) as connection:
            connection.request(verb, target, body, dict(headers))
            yield connection.getresponse()

    def ask(self, *request, status=200, **more):
        with self.open(*request, **more) as answer:
            body = answer.read().decode()
            assert answer.status == status, (request, more, answer.status, body)
            assert "Access-Control-Allow-Origin" not in answer.headers
            assert answer.headers["Referrer-Policy"] == "no-referrer"
            assert "frame-ancestors 'none'" in answer.headers["Content-Security-Policy"]
            return body


def strangers_get_nothing(dashboard, member):
    for secret in "", "0" * 32, dashboard.secret[:-1], dashboard.secret + "0":
        for path in "", "data":
            dashboard.ask(f"/{secret}/{dashboard.shown}/{path}", status=403)
    for headers in {"Host": "localhost.example"}, {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}:
        dashboard.ask("data", headers, status=403)
    for request in ("data", {"Origin": "http://site.example"}), ("login", {"Origin": "null"}, "POST", "{}"):
        with dashboard.open(*request) as answer:
            assert answer.status == 403 and b"another origin" in answer.read(), request
    dashboard.ask("data", {"Host": "localhost:1"})  # as through a tunnel
    dashboard.ask(f"/{dashboard.secret}/{member.client}/data", status=404)
    with socket.socket() as probe:
        assert probe.connect_ex(("127.0.0.2", dashboard.port)) != 0


def only_reads_pass(dashboard, member):
    put = json.dumps({"key": b64(b"k"), "value": b64(b"changed")})
    for path in "../metrics", "web/../../metrics", "%2e%2e/metrics", "..", "web/..", "login":
        dashboard.ask(path, status=403)
    for verb, path in ("POST", "../v3/kv/put"), ("POST", "login/../../v3/kv/put"), ("POST", "range"), ("OPTIONS", "data"):
        dashboard.ask(path, verb=verb, body=put, status=403)
    assert "token" not in dashboard.ask("login", verb="POST", body="{}", status=400)
    assert b64(b"value") in dashboard.ask(READ)


def the_pages_own_login_wins(dashboard, member):
    answer = dashboard.ask("login", verb="POST", body=json.dumps({"name": "ann", "password": PASSWORD}))
    dashboard.ask(READ, {"Authorization": json.loads(answer)["token"]}, status=403)
    dashboard.ask(READ, {"Authorization": "ended.1"}, status=401)


def it_logs_in_again(dashboard, member):
    as_root(member, "user", "passwd", "root", "--interactive=false", input=PASSWORD)  # ends root's tokens
    dashboard.ask(READ)


def a_refused_login_is_not_replaced_by_the_certificate(dashboard, member):
    with Dashboard([member], "--user=ann:" + PASSWORD) as anns:
        assert json.loads(anns.ask("data"))["user"] == "ann"
        as_root(member, "user", "passwd", "ann", "--interactive=false", input="another")
        for _ in range(2):
            anns.ask("data", status=401)
        anns.ask("web/app.js")


def a_watch_ends_with_its_browser(dashboard, member):
    with dashboard.open(WATCH) as answer:
        assert b"created" in answer.readline()
        as_root(member, "put", "k", input="v" * 1200000)
        assert b64(b"v" * 1200000) in answer.readline().decode()
        wait_for(lambda: member.metric(WATCHERS) == 1, "the watch is counted")
    wait_for(lambda: member.metric(WATCHERS) == 0, "the watch ends")


def mistakes_end_the_start(dashboard, member):
    for flags, status, reason in [([*TLS, "--user=root:wrong"], 2, "authentication failed"), (TLS[1:], 2, "certificate"),
                                  ([*TLS, f"--port={dashboard.port}"], 1, "in use"), (["--port=65536"], 128, "--port")]:
        done = run("etcdctl", "dashboard", "--endpoints=https://" + member.secure_client, "--command-timeout=30s", *flags,
                   status=status)
        assert reason in done.stderr and not done.stdout, done


def it_stops_during_a_watch(dashboard, member):
    with contextlib.ExitStack() as watches, Dashboard([member], LOGIN) as other:
        assert other.secret != dashboard.secret
        assert b"created" in watches.enter_context(other.open(WATCH)).readline()


def it_opens_without_a_quorum(cluster):
    first, second = cluster.members
    first.kill()
    with Dashboard(cluster.members, LOGIN) as dashboard:
        assert dashboard.shown == second.secure_client
        assert json.loads(dashboard.ask("data"))["user"] == "root"
        dashboard.ask(READ, status=403)
        dashboard.shown = first.secure_client
        assert "connection refused" in dashboard.ask("data", status=502)
        first.start()
        first.wait_healthy()
        dashboard.ask(READ)


def it_renews_an_outdated_jwt():
    with Cluster(ETCD, 1, [f"--auth-token=jwt,priv-key={PKI}/root.key,sign-method=HS256", "--bcrypt-cost=4"],
                 tls=PKI) as cluster:
        enable_auth(cluster.members[0], PASSWORD)
        with Dashboard(cluster.members, LOGIN) as dashboard:
            as_root(cluster.members[0], "role", "add", "new")
            dashboard.ask(READ)
            assert "future revision" in dashboard.ask("range?q=" + parameter({"key": b64(b"k"), "revision": 9}), status=400)


def main():
    with Cluster(ETCD, 2, ["--client-cert-auth", "--bcrypt-cost=4"], tls=PKI) as cluster:
        member = cluster.members[0]
        ctl(member, "put", "k", "value")
        add_user(member, "ann")
        enable_auth(member, PASSWORD)
        with Dashboard(cluster.members, LOGIN) as dashboard:
            for case in (strangers_get_nothing, only_reads_pass, the_pages_own_login_wins, it_logs_in_again,
                         a_refused_login_is_not_replaced_by_the_certificate,
                         a_watch_ends_with_its_browser, mistakes_end_the_start, it_stops_during_a_watch):
                case(dashboard, member)
        it_opens_without_a_quorum(cluster)
    it_renews_an_outdated_jwt()


if __name__ == "__main__":
    main()
