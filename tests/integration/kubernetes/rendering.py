"""What Helm makes of the chart, without a node."""
from pathlib import Path

from harness import foreign
from harness.programs import run


def template(chart, values, *flags, name="etcd", status=0):
    return run(Path(foreign.program("helm"), "helm"), "template", name, chart, "--namespace", "ns", "--kube-version", "1.26.0",
               "--set", values, *flags, status=status)
