#!/usr/bin/env python3
"""A new checkout takes the builds of another, and builds nothing again. A small project stands for ours."""
import shutil
import tempfile
from pathlib import Path

from harness.programs import need, run

ROOT = Path(__file__).resolve().parents[3]
SCRIPT = "scripts/testing/builds.sh"
NINJA = """rule link
  command = install $in $out && echo "LOAD $$(realpath ../.deps/library)" >$out.map
build src/cmd/program: link ../source
"""


def git(folder, *words):
    run("git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words, cwd=folder)


def make_origin(origin):
    for path in SCRIPT, "scripts/packages/common.sh", "scripts/version.sh", "VERSION":
        (origin / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / path, origin / path)
    (origin / "source").write_text("#!/bin/sh\necho built\n")
    git(origin, "init")
    git(origin, "add", ".")
    git(origin, "commit", "-m", "first")


def build_as_a_package(checkout):
    return run("sh", "-euc", ". scripts/packages/common.sh; build_in build-static", cwd=checkout).stdout


def main(work):
    need("git", "ninja")
    checkout, archive = work / "checkout", work / "builds.tar.gz"
    make_origin(work / "origin")
    git(work, "clone", "origin", "checkout")
    for path, text in {".deps/library": "", "build-static/build.ninja": NINJA}.items():
        (checkout / path).parent.mkdir()
        (checkout / path).write_text(text)
    assert "no work to do" not in build_as_a_package(checkout)
    run(checkout / SCRIPT, "pack", archive)
    program = checkout / "build-static/src/cmd/program"
    built_ns = program.stat().st_mtime_ns

    shutil.rmtree(checkout)
    git(work, "clone", "origin", "checkout")
    run(checkout / SCRIPT, "unpack", archive)
    assert "no work to do" in build_as_a_package(checkout)
    assert run(program).stdout == "built\n" and program.stat().st_mtime_ns == built_ns

    assert "these are the builds of" in run(work / "origin" / SCRIPT, "unpack", archive, status=1).stderr
    (checkout / "source").write_text("changed")
    assert "commit your changes" in run(checkout / SCRIPT, "unpack", archive, status=1).stderr
    git(checkout, "commit", "-am", "second")
    assert "these are the builds of" in run(checkout / SCRIPT, "unpack", archive, status=1).stderr
    assert (checkout / "source").read_text() == "changed"


with tempfile.TemporaryDirectory() as temporary:
    main(Path(temporary))
