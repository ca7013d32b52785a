"""A foreign web page can neither read nor change anything, in a real browser and request by request.

    web_test.py ETCD [CASE...]
"""
import contextlib
import http.client
import http.server
import json
import threading

from harness.client import b64, post
from harness.cluster import Cluster, free_ports
from harness.proxies import Proxy
from harness.tls_rig import ETCD, PATIENCE_S, Https, Server, has, main, pair

FOREIGN = "http://site.example"
KEY = {"key": b64("k")}
REQUESTS = [("POST", "/v3/kv/deleterange", json.dumps(KEY)), ("OPTIONS", "/v3/kv/put", None), ("DELETE", "/v2/keys/k", None),
            ("POST", "/status/login", "{}"), ("GET", "/metrics", None), ("GET", "/status/keys", None), ("GET", "/none", None)]
# What a page's script learns, as text. A request in the mode no-cors is sent, although its answer stays hidden.
ATTEMPTS = """
    const [at, key, done] = arguments;
    const ask = (path, body, mode) => fetch(`http://${at}${path}`, {method: body ? "POST" : "GET", body, mode})
        .then(answer => answer.text(), () => "");
    const socket = (path, body) => new Promise(resolve => {
        const ws = new WebSocket(`ws://${at}${path}`);
        ws.onopen = () => ws.send(body);
        ws.onmessage = event => resolve(event.data);
        ws.onerror = () => resolve("");
    });
    const put = name => JSON.stringify({key: btoa(name)}), range = JSON.stringify({key});
    Promise.all([ask("/v3/kv/range", range), socket("/v3/kv/range", range), ask("/status/keys"),
                 ask("/v3/kv/put", put("by fetch")), ask("/v3/kv/put", put("unseen"), "no-cors"),
                 socket("/v3/kv/put", put("by socket"))]).then(done);
"""


def ask(address, method, path, body=None, **headers):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE_S)) as connection:
        connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def count_keys(member):
    return int(post(member, "kv/range", {"key": b64("a"), "range_end": b64("z")}).get("count", 0))


def origins():
    metrics = "127.0.0.1:%d" % free_ports(1)[0]
    flags = ["--enable-v2", "--audit-log=log", "--listen-metrics-urls=http://" + metrics]
    with Cluster(ETCD, 1, flags) as cluster, Proxy(cluster) as proxy:
        member, = cluster.members
        post(member, "kv/put", KEY)
        for origin in FOREIGN, "null", "http://127.0.0.1:1":
            for address, request in [*((member.client, each) for each in REQUESTS), (metrics, ("GET", "/metrics")),
                                     (proxy.client, ("GET", "/metrics"))]:
                status, text = ask(address, *request, Origin=origin)
                assert status == 403 and "--cors" in text, (origin, address, request, status, text)
        for request in ("GET", "/members"), ("POST", "/raft", "x"), ("GET", "/raft/stream/message/1"), ("POST", "/leases", "x"):
            assert ask(member.peer_url.removeprefix("http://"), *request, Origin=FOREIGN)[0] == 403, request
        assert count_keys(member) == 1
        member.wait_for_log("/v3/kv/deleterange", "permission denied")
        assert ask(member.client, *REQUESTS[0], Origin="http://" + member.client)[0] == 200
        assert count_keys(member) == 0
        # The status page behind a reverse proxy that rewrites Host.
        assert ask(member.client, "GET", "/status/web/app.js", Origin="https://proxy.example", Sec_Fetch_Site="same-origin")[0] == 200


def rebound_names():
    def statuses(address, name):
        host = name + ":2379"
        return [ask(address, "GET", "/version", Host=host, Origin="http://" + host)[0], ask(address, "GET", "/status/", Host=host)[0],
                ask(address, "GET", "/status/keys", Host=host)[0], ask(address, "GET", "/version", Host=host)[0]]
    with Server([], advertise_client_urls="http://own.example:2379", host_whitelist="*,listed.example") as server:
        for name in "127.0.0.1", "[::1]", "192.0.2.1", "localhost", "own.example", "listed.example":
            assert statuses(server.at["client"], name) == [200] * 4, name
        assert statuses(server.at["client"], "site.example") == [421, 421, 421, 200]
        has(ask(server.at["client"], "GET", "/status/", Host="site.example")[1], "--host-whitelist")
    with Server(**pair()) as server:
        assert Https(server.at["client"]).ask("/status/", headers={"Host": "site.example"})[0] == 200


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()

    def log_message(self, *unused):
        pass


def in_a_browser():
    from harness.browser import open_page  # it skips the test if there is no browser

    def attempts(member, page_url, called):
        """How many of the three reads have shown the key, and how many of the three writes were stored."""
        post(member, "kv/put", KEY)
        page.driver.get(page_url)
        answers = page.driver.execute_async_script(ATTEMPTS, called, KEY["key"])
        return sum(KEY["key"] in answer for answer in answers[:3]), count_keys(member) - 1

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage) as site, open_page(alias="rebound.test") as page:
        threading.Thread(target=site.serve_forever, daemon=True).start()
        page.driver.set_script_timeout(PATIENCE_S)
        origin = "http://127.0.0.1:%d" % site.server_port
        with Cluster(ETCD) as cluster:
            member, = cluster.members
            assert attempts(member, origin, member.client) == (0, 0)
            # After DNS rebinding, a script runs under a stranger's name that leads to the member.
            rebound = member.client.replace("127.0.0.1", "rebound.test")
            assert attempts(member, "http://%s/version" % rebound, rebound) == (0, 0)
            assert attempts(member, "http://%s/version" % member.client, member.client) == (3, 3)
        with Cluster(ETCD, flags=["--cors=" + origin]) as cluster:
            assert attempts(cluster.members[0], origin, cluster.members[0].client) == (2, 3)  # never the status page's data
        site.shutdown()


if __name__ == "__main__":
    main(origins, rebound_names, in_a_browser)
