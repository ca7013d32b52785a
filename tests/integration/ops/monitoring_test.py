#!/usr/bin/env python3
"""The rules and the dashboard use only metrics that members serve, the manual explains every
alert, and promtool accepts all queries. alerts_test.py makes the alerts fire.

    monitoring_test.py BUILD [--promtool]
"""
import json
import re
import sys
from pathlib import Path

from harness.cluster import Cluster, http_get
from harness.programs import need
from harness.waiting import wait_for

from listeners import add_tls_listener
from ops_common import BIN, ETCD, ROOT, ctl, id_of, run
from rules import ALERTS, RULES, dashboard_queries

MANUAL = (ROOT / "docs/operating/monitoring.md").read_text()
# This metric appears with the first alarm.
NOT_SERVED_YET = {"etcd_debugging_server_alarms"}


def metric_names(text):
    return set(re.findall(r"\b(?:etcd|coracle|process|grpc_server)_\w+", text))


def check_firing(work, alert, series, minutes, *label_sets):
    query = 'count without (alertname, alertstate, severity) (ALERTS{alertname="%s", alertstate="firing"})' % alert
    firing = [{"labels": labels, "value": 1} for labels in label_sets]
    (work / "cases.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [
        {"interval": "1m", "input_series": series,
         "promql_expr_test": [{"expr": query, "eval_time": "%dm" % minutes, "exp_samples": firing}]}]}))
    run("promtool", "test", "rules", work / "cases.yml")


def check_drill_alert(work):
    """No timer runs drills beside an archiver, so its own must raise the critical alert."""
    health_and_failures = {"broken": ("1x10 0x80", "0x10 1+1x80"), "mended": ("1x10 0x30 1x50", "0x10 1+1x30 31x50"),
                           "recent": ("1x60 0x30", "0x60 1+1x30"), "base-overdue": ("0x90", "0x90")}
    series = [{"series": metric % job, "values": values} for job, both in health_and_failures.items()
              for metric, values in zip(('coracle_archive_healthy{job="%s"}',
                                         'coracle_archive_drills_total{job="%s",result="failed"}'), both, strict=True)]
    check_firing(work, "EtcdDrillFailed", series, 90, '{job="broken"}')


def check_certificate_alert(work):
    """A member decides what is due."""
    days_and_verdict = {"short-lived": (1, 0), "due": (29, 1)}
    labels = '{job="etcd",instance="%s",certificate="own",side="peer"}'
    series = [{"series": "coracle_tls_certificate_" + metric + labels % name, "values": f"{value}+0x90"}
              for name, (days, verdict) in days_and_verdict.items()
              for metric, value in (("expiry_seconds", days * 86400), ("expiring", verdict))]
    check_firing(work, "EtcdCertificateExpiring", series, 90, labels % "due")


def check_with_promtool(work):
    need("promtool")
    queries = [{"record": f"panel:{n}", "expr": query} for n, query in enumerate(dashboard_queries())]
    (work / "queries.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": queries}]}))
    run("promtool", "check", "rules", RULES, work / "queries.yml")
    check_certificate_alert(work)
    check_drill_alert(work)
    example = re.search(r"<<END\n(.*?)END", MANUAL, re.S)[1]
    (work / "prometheus.yml").write_text(example.replace("/usr/share/coracle", str(ROOT / "packaging")))
    run("promtool", "check", "config", work / "prometheus.yml")


def main():
    assert ALERTS == set(re.findall(r"^- Alert: `(\w+)`", (ROOT / "docs/reference/problems.md").read_text(), re.M))
    cluster = Cluster(ETCD, 2)
    member, peer = cluster.members
    add_tls_listener(member)
    with cluster:
        ctl(member, "put", "key", "value")
        served = http_get(f"http://{member.client}/metrics", 30)[1] + (BIN / "etcd-backup").read_text("latin-1")
        unknown = metric_names(RULES.read_text() + " ".join(dashboard_queries())) - metric_names(served)
        assert unknown <= NOT_SERVED_YET, unknown
        lag = 'coracle_peer_lag_entries{To="%s"}' % id_of(peer)
        wait_for(lambda: member.metric(lag) == 0, "the peer has caught up", 60)
        peer.kill()
        wait_for(lambda: member.metric(lag) == -1, "the lag of a dead peer is unknown", 60)
        if "--promtool" in sys.argv:
            check_with_promtool(Path(cluster.dir))


if __name__ == "__main__":
    main()
