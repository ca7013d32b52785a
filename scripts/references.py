#!/usr/bin/env -S sh -c 'exec "${0%/*}/../scripts/python" "$0" "$@"'
"""Generates the manual's references of settings, commands, metrics, problems and the v3 API.

Each page begins with a written introduction. Everything below its marker is replaced.
"""
import argparse
import difflib
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "docs"))
import client_changes_page
import commands_page
import grpc_page
import metrics_page
import problems_page
import settings_page
from markup import ROOT

MARKER = "<!-- scripts/references.py generates the rest of this page. -->\n"


def pages(programs: pathlib.Path) -> dict[str, str]:
    return {
        "configuration.md": settings_page.tables(),
        "commands-etcd.md": commands_page.server(programs / "etcd"),
        "commands-etcdctl.md": commands_page.tool(programs / "etcdctl"),
        "commands-etcdctl-v2.md": commands_page.v2_tool(programs / "etcdctl"),
        "commands-etcdutl.md": commands_page.tool(programs / "etcdutl"),
        "commands-etcd-backup.md": commands_page.tree(programs / "etcd-backup"),
        "commands-etcd-bench.md": commands_page.flags_only(programs / "etcd-bench"),
        "mixed-clusters.md": client_changes_page.tables(),
        "metrics.md": metrics_page.tables(),
        "problems.md": problems_page.sections(),
        "grpc-api.md": grpc_page.tables(),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a page is out of date")
    parser.add_argument("--programs", type=pathlib.Path, default=ROOT / "build/src/cmd",
                        help="directory of the built programs, whose --help is read")
    args = parser.parse_args()
    differences: list[str] = []
    for name, generated in pages(args.programs.resolve()).items():
        page = ROOT / "docs/reference" / name
        old = page.read_text()
        new = old.partition(MARKER)[0] + MARKER + generated
        if args.check:
            differences += difflib.unified_diff(old.splitlines(True), new.splitlines(True), name, "generated", n=0)
        else:
            page.write_text(new)
    if differences:
        sys.exit("".join(differences) + "The references are out of date: build, and run scripts/references.py")


if __name__ == "__main__":
    main()
