"""The gRPC proxy and the gateway in front of one member, beside the member itself.

All processes share the machine, so on few cores the rates mostly show that. The ratio of CPU times
tells whether a proxy with a core of its own keeps up with a member's core: it does up to 1."""
from measure import Bench, Cluster, Figures, Group, Row
from harness.proxies import Proxy

LOADS: dict[str, tuple[str, dict[str, object]]] = {
    "put": ("Put", {"kind": "put"}),
    "range": ("linearizable Range", {"kind": "range"}),
    "cached": ("serializable Range of 1,000 keys", {"kind": "range", "serializable": True, "key_space": 1000}),
}
WATCH = {"kind": "put", "watchers": 10000, "watch_one": True, "key_space": 1, "rate": 10, "connections": 1}

ROWS = [row for key, (name, _) in LOADS.items() for row in (
    Row("proxy_%s_rate" % key, "gRPC proxy, " + name, "/s"),
    Row("proxy_%s_share" % key, "… of the rate without a proxy", "×"),
    Row("proxy_%s_cpu" % key, "… proxy's CPU a call, of a member's", "×"),
)] + [
    Row("proxy_watch_p99", "gRPC proxy, 10,000 watchers of one key: p99", "ms"),
    Row("proxy_watch_cpu", "… proxy's CPU an event, of a member's", "×"),
    Row("gateway_share", "gateway, Put: of the rate without it", "×"),
]


def group_proxy(binary: str, bench: Bench, quick: bool) -> Figures:
    figures = {}
    with Cluster(binary, 1) as cluster:
        proxy, gateway = Proxy(cluster), Proxy(cluster, kind="gateway")
        try:
            proxy.start().wait_healthy()
            gateway.start().wait_healthy()
            for key, (_, options) in LOADS.items():
                direct, proxied = (bench.run([at], duration=2, **options) for at in (cluster.members[0], proxy))
                figures["proxy_%s_rate" % key] = proxied["per_second"]
                figures["proxy_%s_share" % key] = proxied["per_second"] / direct["per_second"]
                figures["proxy_%s_cpu" % key] = proxied["cpu_us"] / direct["cpu_us"]
                if key == "put":
                    piped = bench.run([gateway], duration=2, **options)
                    figures["gateway_share"] = piped["per_second"] / direct["per_second"]
            direct, proxied = (bench.run([at], duration=2, **WATCH) for at in (cluster.members[0], proxy))
            figures["proxy_watch_p99"] = proxied["event_p99_us"] / 1e3
            figures["proxy_watch_cpu"] = proxied["event_cpu_us"] / direct["event_cpu_us"]
        finally:
            for process in (proxy, gateway):
                if process.alive():
                    process.kill()
    return figures


GROUPS: dict[str, Group] = {"proxy": group_proxy}
