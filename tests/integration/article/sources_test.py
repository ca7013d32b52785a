#!/usr/bin/env python3
"""What the scripts say about a copy of the sources: its version, its changed files, and what a strange system lacks
for a build. And how they share a build folder.

    sources_test.py
"""
import functools
import itertools
import os
import re
import shutil
import tempfile
from pathlib import Path

from harness import foreign
from harness.programs import need, run
from harness.verdict import skip_part
from integration.manual.ledger import ROOT


def git_in(clone, *args, **environment):
    return run("git", "-C", clone, "-c", "user.name=Test", "-c", "user.email=test@example.org", *args,
               environment={"GIT_CONFIG_GLOBAL": "/dev/null"} | environment).stdout.strip()


def new_clone(clone, *our_files):
    """Returns a function that runs git there."""
    for name in our_files:
        (clone / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, clone / name)
    git_in(clone, "init", "--initial-branch=main")
    return functools.partial(git_in, clone)


def commit_file(clone, name, text="", **environment):
    (clone / name).write_text(text + "\n")
    git_in(clone, "add", ".")
    git_in(clone, "commit", "-m", "a change", **environment)
    return git_in(clone, "rev-parse", "HEAD")


def check_ascending(versions):
    for earlier, later in itertools.pairwise(versions):
        run("dpkg", "--compare-versions", earlier, "lt", later)
        assert run("rpm", "--eval", "%%{lua:print(rpm.vercmp('%s', '%s'))}" % (earlier, later)).stdout == "-1\n"


def versions_order_packages(work):
    clone = work / "clone"
    git = new_clone(clone, "scripts/version.sh", ".gitattributes")
    (clone / ".archive-version").write_text("$Format:%s$\n")

    def version(folder=clone):
        return run(folder / "scripts/version.sh").stdout.strip()

    def commit(release):
        (clone / "VERSION").write_text(release + "\n")
        git("add", ".")
        git("commit", "--allow-empty", "-m", "a change")
        return version()

    def version_of_archive():
        git("archive", "--prefix=archive/", "-o", work / "archive.tar", "HEAD")
        run("tar", "-C", work, "-xf", work / "archive.tar")
        return version(work / "archive")

    commit("0.1.0")
    versions = ["0.1.0"] + [commit(release) for release in ["0.9.0"] * 12 + ["0.9.1", "0.10.0", "0.10.0"]]
    head = git("rev-parse", "HEAD")[:7]
    assert versions[1] == "0.9.0" and versions[-2:] == ["0.10.0", "0.10.0+1.g" + head], versions
    check_ascending(versions)
    git("clone", "--depth=1", clone.as_uri(), work / "shallow")
    assert version(work / "shallow") == "0.10.0+0.g" + head, "a shallow clone does not pass for the release"
    (clone / "other").touch()
    assert commit("0.11.0").startswith("0.11.0+0.g"), "a commit with other work is no release"
    assert version_of_archive() == "0.11.0+0"
    git("commit", "--amend", "-m", "Release 0.11.0")
    assert version_of_archive() == "0.11.0"
    shutil.rmtree(clone / ".git")
    assert version() == "0.11.0+0", "nor is a copy of any commit"
    (clone / ".archive-version").write_text("0.11.0\n")
    assert version() == "0.11.0"


def versions_of_a_patch_release(work):
    """From the first edit on its branch to the merge back."""
    clone, versions = work / "patched", []
    git = new_clone(clone, "scripts/version.sh")

    def expect(version):
        versions.append(run(clone / "scripts/version.sh").stdout.strip())
        assert versions[-1] == version.replace("HEAD", git("rev-parse", "HEAD")[:7]), versions

    commit_file(clone, "code.c")
    release = commit_file(clone, "VERSION", "1.2.0")
    commit_file(clone, "feature.c")
    git("switch", "-c", "patch", release)
    os.utime(clone / "code.c", (1, 1))
    (clone / "untracked").touch()
    expect("1.2.0")
    (clone / "code.c").write_text("edited")
    expect("1.2.0+0.gHEAD.dirty")
    commit_file(clone, "code.c", "fixed")
    expect("1.2.0+1.gHEAD")
    (clone / "VERSION").write_text("1.2.1\n")
    git("add", "VERSION")
    expect("1.2.0+1.gHEAD.dirty")
    commit_file(clone, "VERSION", "1.2.1")
    expect("1.2.1")
    git("switch", "main")
    git("merge", "--no-edit", "patch")
    expect("1.2.1+2.gHEAD")
    check_ascending(versions)


def versions_after_an_older_peer_is_dropped(work):
    clone = work / "dropped"
    git = new_clone(clone, "scripts/version.sh")

    def version_after(name, text):
        commit_file(clone, name, text)
        return run(clone / "scripts/version.sh").stdout.strip().replace(git("rev-parse", "HEAD")[:7], "HEAD")

    commit_file(clone, "OLDEST_PEER", "1.8.0")
    versions = [version_after(*change) for change in (
        ("VERSION", "1.9.0"), ("code.c", ""), ("VERSION", "1.9.1"), ("OLDEST_PEER", "1.9.0"), ("VERSION", "1.10.0"))]
    assert versions == ["1.9.0", "1.9.0+1.gHEAD", "1.9.1", "1.9.99+1.gHEAD", "1.10.0"], versions
    check_ascending(versions)


def the_changelog_names_each_releases_commit():
    """A release's own commit cannot be in it, so the newest may lack it until it becomes the previous one."""
    sections = re.findall(r"(?m)^## (\d\S+) .*\n\n(?:Commit `(\w+)`)?", (ROOT / "CHANGELOG.md").read_text())
    assert any(commit.startswith(foreign.PREVIOUS_COMMIT) for _, commit in sections)
    for number, (release, commit) in enumerate(sections):
        if release != "0.1.0" and (commit or number):  # that one had no file VERSION
            assert git_in(ROOT, "show", f"{commit or 'none'}:VERSION") == release


def an_old_compiler_is_refused(work):
    """Stand-ins for the machine's compilers tell the preprocessor their versions."""
    folder = work / "compilers"
    folder.mkdir()
    real = shutil.which(run(ROOT / "scripts/building/compiler.sh").stdout.split()[-1])

    def offer(name, gcc, clang=0):
        (folder / name).write_text(f'#!/bin/sh\n[ "$1" != --version ] || exec echo {name} {clang or gcc} Free Software Foundation\n'
                                   f'exec {real} -w -D__GNUC__={gcc} -D__clang_major__={clang} "$@"\n')
        (folder / name).chmod(0o755)

    def ask(*command, status=0, **more):
        return run(*command, status=status, cwd=ROOT, environment={"PATH": f"{folder}:{os.environ['PATH']}", "CC": ""} | more)

    for name in "cc", "gcc", "gcc-16":
        offer(name, 15)
    for name in "clang", "clang-22":
        offer(name, 4, 21)
    refusal = "needs GCC 16 or later, or clang 22 or later, but cc is cc 15"
    assert refusal in ask("scripts/building/deps-check.sh", status=1).stderr
    assert refusal in ask("scripts/configure.sh", work / "refused", status=1).stderr
    assert refusal in ask("meson", "setup", work / "refused", status=1, CC="cc").stdout
    offer("clang-22", 4, 22)
    assert ask("scripts/building/compiler.sh").stdout == "clang-22\n"
    ask("scripts/building/compiler.sh", status=1, CC="cc")
    ask("scripts/building/compiler.sh", "--gcc", status=1)
    offer("gcc-16", 16)
    assert ask("scripts/building/compiler.sh").stdout == "gcc-16\n"


def without_a_base_every_file_has_changed(work):
    clone, script = work / "pushed", "scripts/gates/changed.sh"
    git = new_clone(clone, script)

    def changed(base, *options, folder=clone):
        return run(folder / script, *options, environment={"CORACLE_BASE": base}).stdout.split()

    old = commit_file(clone, "old.c", GIT_COMMITTER_DATE="2020-01-01T00:00:00Z")
    commit_file(clone, "new.c")
    assert changed(old) == changed("") == ["new.c"]
    first_push, forced_push, unrelated = "0" * 40, "1" * 40, git("commit-tree", "-m", "another root", "HEAD^{tree}")
    for base in first_push, forced_push, unrelated:
        assert changed(base) == ["new.c", "old.c", script]
        assert changed(base, "--added") == ["new.c"]
    git("clone", "--depth=1", clone.as_uri(), work / "cut-off")
    assert changed("", folder=work / "cut-off") == ["new.c", "old.c", script]


def a_strange_system_is_told_what_to_install(work):
    if os.geteuid() != 0 or run("unshare", "--mount", "true", status=None).returncode:
        skip_part("deps.sh on another system: no mount namespace")
        return
    (work / "os-release").write_text("ID=other\n")
    script = 'mount --bind "$0" /etc/os-release && exec "$1"'
    deps = ["unshare", "--mount", "sh", "-c", script, work / "os-release", ROOT / "scripts/deps.sh"]
    # On Debian 12 the build has taken Debian 13's llhttp, which another system must have itself.
    (work / "libllhttp.pc").write_text("Name: llhttp\nDescription: a stand-in\nVersion: 9.2.1\n")
    with_llhttp = {"PKG_CONFIG_PATH": f"{work}:{os.environ.get('PKG_CONFIG_PATH', '')}"}
    assert run(*deps, environment=with_llhttp).stderr == "", "it has all that built these programs"
    said = run(*deps, status=1, environment={"PKG_CONFIG_LIBDIR": "/nonexistent", "PKG_CONFIG_PATH": ""}).stderr
    assert "libssl 3.0 or later" in said and " openssl-devel" in said and "meson" not in said, said


def an_unknown_release_is_tried(work):
    """Stand-ins say that no package is installed, and note what is asked for."""
    if os.geteuid() != 0 or run("unshare", "--mount", "true", status=None).returncode:
        skip_part("deps.sh on another system: no mount namespace")
        return
    scripts = shutil.copytree(ROOT / "scripts", work / "unknown/scripts")
    (scripts / "building/apt-install.sh").write_text('#!/bin/sh\necho "asked for $*"; exit 100\n')
    (scripts / "dpkg-query").symlink_to("/bin/false")
    for release in "ID=ubuntu\nVERSION_ID=26.04\n", "ID=debian\n":
        (work / "os-release").write_text(release)
        done = run("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/os-release && PATH=$1:$PATH deps.sh',
                   work / "os-release", scripts, status=1,
                   environment={"PKG_CONFIG_LIBDIR": "/nonexistent", "PKG_CONFIG_PATH": ""})
        assert " libssl-dev " in done.stdout and "asked for libllhttp-dev" in done.stdout, done
        assert "libssl 3.0 or later" in done.stderr, "what apt could not install is named"


def a_package_script_has_its_build_folder_to_itself(work):
    """Two runs of Ninja in one folder spoil each other's files."""
    build = work / "build"
    build.mkdir()
    (build / "build.ninja").write_text("rule ask\n command = flock -n . true; echo $$? >$out\nbuild refused: ask\n")
    run("sh", "-euc", 'cd "$0"; . scripts/packages/common.sh; build_in "$1"', ROOT, build)
    assert (build / "refused").read_text() == "1\n", "another script could have begun to build"


if __name__ == "__main__":
    need("git", "dpkg", "rpm")
    with tempfile.TemporaryDirectory(prefix="coracle-sources-") as folder:
        versions_order_packages(Path(folder))
        versions_of_a_patch_release(Path(folder))
        versions_after_an_older_peer_is_dropped(Path(folder))
        the_changelog_names_each_releases_commit()
        an_old_compiler_is_refused(Path(folder))
        without_a_base_every_file_has_changed(Path(folder))
        a_strange_system_is_told_what_to_install(Path(folder))
        an_unknown_release_is_tried(Path(folder))
        a_package_script_has_its_build_folder_to_itself(Path(folder))
