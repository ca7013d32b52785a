"""Three members under Kubernetes' own API server and controllers. It needs root, and micromamba to fetch them."""
import json
import os
import subprocess
import sys

from measure import MEGABYTE_KIB, ROOT, Bench, Figures, Group, Row

from harness.verdict import SKIP

ROWS = [
    Row("plane_cpu", "Under a real control plane, Pods are made and half deleted: three members' CPU a Pod", "ms",
        ratio=0.2),
    Row("plane_memory", "… memory not backed by files, each", "MB", ratio=0.25),
    Row("plane_resident", "… resident memory in all, each", "MB"),
    Row("plane_time", "… the time, in which members also spend CPU on heartbeats", "s"),
]

TESTS = os.path.join(ROOT, "tests")


def group_control_plane(binary: str, bench: Bench, quick: bool) -> Figures:
    """The work has a process of its own, because it moves into namespaces."""
    pods = 100 if quick else 400
    command = [sys.executable, os.path.join(TESTS, "integration", "kubernetes", "cost.py"), binary, str(pods)]
    # At Ctrl-C, subprocess.run() would kill the process before it has removed its files.
    with subprocess.Popen(command, env=os.environ | {"PYTHONPATH": TESTS}, stdout=subprocess.PIPE, text=True) as work:
        last_line = work.communicate()[0].strip().rpartition("\n")[2]
    assert work.returncode == 0, last_line if work.returncode == SKIP else "cost.py ended with %d" % work.returncode
    report = json.loads(last_line)
    return {"plane_cpu": report["cpu_seconds"] * 1e3 / pods,
            "plane_memory": report["unbacked_kib"] / 3 / MEGABYTE_KIB,
            "plane_resident": report["resident_kib"] / 3 / MEGABYTE_KIB,
            "plane_time": report["seconds"]}


GROUPS: dict[str, Group] = {"control-plane": group_control_plane}
