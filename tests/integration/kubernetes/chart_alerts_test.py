#!/usr/bin/env python3
"""The chart's alerts fire for Pods that Prometheus has no target for, as for Pending ones.

    chart_alerts_test.py
"""
import json
import tempfile
from pathlib import Path

from harness import foreign
from harness.programs import need, run

from release import yaml
from rendering import template

MEMBERS, ARCHIVE = "etcd/ns/etcd", "coracle-archive/ns/coracle"


def check(work, has_archive, running, firing):
    text = template(foreign.ROOT / "packaging/helm/coracle",
                    f"monitoring.enabled=true,tls.secret=own,archive.enabled={str(has_archive).lower()}").stdout
    (rules,) = (item["spec"] for item in yaml.safe_load_all(text) if item and item["kind"] == "PrometheusRule")
    (work / "rules.yml").write_text(json.dumps(rules))
    test = {"interval": "1m",
            "input_series": [{"series": 'up{job="%s",instance="pod",pod="pod"}' % job, "values": "1x10"} for job in running],
            "promql_expr_test": [{"expr": 'count by (alertname, job) (ALERTS{alertstate="firing"})', "eval_time": "10m",
                                  "exp_samples": [{"labels": '{alertname="%s",job="%s"}' % alert, "value": 1}
                                                  for alert in firing]}]}
    (work / "test.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": [test]}))
    run("promtool", "test", "rules", work / "test.yml")


if __name__ == "__main__":
    need("promtool")
    with tempfile.TemporaryDirectory() as folder:
        check(Path(folder), True, [MEMBERS, ARCHIVE], [])
        check(Path(folder), False, [MEMBERS], [])
        check(Path(folder), True, [MEMBERS], [("EtcdArchiveDown", ARCHIVE)])
        check(Path(folder), True, [ARCHIVE], [("EtcdMajorityDown", MEMBERS)])
