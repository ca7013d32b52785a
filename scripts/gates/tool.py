"""Prints the path of a gate's tool: go, or a recipe of tests/harness/foreign.py, which is fetched on first use.

Usage: tool.py NAME. Exit status 77: this machine cannot get it.
"""
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests"))
from harness import foreign

try:
    print(foreign.require_go() if sys.argv[1] == "go" else foreign.build(sys.argv[1]))
except foreign.Unavailable as reason:
    print(reason, file=sys.stderr)
    sys.exit(foreign.SKIP)
