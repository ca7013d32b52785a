#!/usr/bin/env python3
"""The quickstart and the tests' preloaded libraries work in a checkout whose path a shell would split.

    odd_path_test.py BUILD
"""
import re
import shutil
import sys
import tempfile
from pathlib import Path

from harness.faults import Orders
from harness.programs import run
from harness.verdict import run_cases, skip_part
from integration.manual.ledger import ROOT

BUILD = Path(sys.argv[1]).resolve()
# The quickstart's ports are fixed, and its members must not outlive the test.
APART = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"]
FOLLOW_ADVICE = """PATH=$PATH:/usr/sbin; ip link set lo up
scripts/quickstart.sh --tls >said
sed -n '/To use them/,$s/^    //p' said >advice
sh -e advice
scripts/quickstart.sh clean >&2
"""
HOLD_A_PORT = """import socket, subprocess
with socket.create_server(("", 22380)):
    exit(subprocess.call("PATH=$PATH:/usr/sbin; ip link set lo up; scripts/quickstart.sh", shell=True))
"""


def libraries_are_preloaded(work):
    folder = work / "my libraries"
    folder.mkdir()
    libraries = [shutil.copy(BUILD / "tests/harness" / name, folder) for name in ("disk_fault.so", "clock_shift.so")]
    orders = Orders(str(work / "orders"), libraries[0], "none")
    for environment, expected in (orders.environment, libraries), (orders.clock.environment, libraries[1:]):
        mapped = run("cat", "/proc/self/maps", environment=environment).stdout
        assert set(expected) <= set(re.findall("/.*", mapped)), mapped


def make_checkout(checkout):
    (checkout / "scripts").mkdir(parents=True)
    shutil.copy(ROOT / "scripts/quickstart.sh", checkout / "scripts")
    for link, target in {"build": BUILD, "scripts/deps.sh": "/bin/true", "scripts/build.sh": "/bin/true"}.items():
        (checkout / link).symlink_to(target)


def the_advice_of_the_quickstart_can_be_pasted(work):
    if run(*APART, "true", status=None).returncode:
        skip_part("the quickstart: no namespaces")
        return
    for checkout in work / "my sources", work / "Ann's $ources":
        make_checkout(checkout)
        assert run(*APART, "sh", "-ec", FOLLOW_ADVICE, cwd=checkout).stdout == "OK\n"


def the_quickstart_names_a_port_in_use(work):
    if run(*APART, "true", status=None).returncode:
        skip_part("the quickstart: no namespaces")
        return
    checkout = work / "busy port"
    make_checkout(checkout)
    said = run(*APART, sys.executable, "-c", HOLD_A_PORT, cwd=checkout, status=1).stderr
    assert "infra2: listen tcp 127.0.0.1:22380: bind: address already in use" in said, said
    assert '"level"' not in said, said


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-odd-path-") as scratch:
        run_cases([libraries_are_preloaded, the_advice_of_the_quickstart_can_be_pasted, the_quickstart_names_a_port_in_use],
                  Path(scratch).resolve())
