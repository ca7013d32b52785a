"""The alerts and the dashboard that the package brings."""
import json
import re

from ops_common import ROOT

RULES = ROOT / "packaging/monitoring/alerts.yml"
ALERTS = set(re.findall(r"- alert: (\w+)", RULES.read_text()))


def dashboard_queries():
    panels = json.loads(RULES.with_name("dashboard.json").read_text())["panels"]
    return [target["expr"].replace("$job", "etcd").replace("$__rate_interval", "1h")
            for panel in panels for target in panel.get("targets", [])]
