#!/usr/bin/env python3
"""Static programs hold current libraries. The real apt reads a mirror in a folder here.

    library_updates_test.py
"""
import hashlib
import os
import shutil
import tempfile
from pathlib import Path

from harness.programs import need, run
from harness.verdict import skip_part
from harness.waiting import wait_for
from integration.manual.ledger import ROOT

HELD = "expat 2.5-1+u9\nopenssl 3.5.1-1\n"
REFUSE = ". scripts/packages/common.sh; refuse_old_libraries held || echo unknown"


def offer(work, suite, expat, openssl):
    """The binary package has been rebuilt, which is no update of its source."""
    folder = work / "debian" / suite
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "Packages").write_text(f"Package: expat-{suite}\nSource: expat ({expat})\nVersion: {expat}+b1\n"
                                     "Architecture: all\n\n")
    (folder / "Sources").write_text(f"Package: openssl\nBinary: openssl\nVersion: {openssl}\nDirectory: .\n"
                                    f"Checksums-Sha256:\n {'0' * 64} 1 openssl_{openssl}.dsc\n\n")


def pending_updates_are_refused(work):
    def sh(command, status):
        return run("sh", "-euc", command, cwd=work, status=status, environment={"APT_CONFIG": str(work / "config")})

    (work / "config").write_text(f'Dir::Etc "{work}";\n')
    (work / "sources.list").write_text("".join(f"deb [trusted=yes] file:{work}/debian/{suite} ./\n"
                                               for suite in ("bookworm", "backports")))
    (work / "held").write_text(HELD)
    offer(work, "bookworm", "2.5-1+u9", "3.0.1-1")
    offer(work, "backports", "2.7-1~bpo12+1", "3.0.1-1")
    offer(work, "trixie", "2.7-1", "3.5.1-1")
    assert sh(REFUSE, 0).stdout == ""

    offer(work, "bookworm", "2.5-1+u10", "3.0.1-1")
    offer(work, "trixie", "2.7-1", "3.5.2-1")
    assert sh("scripts/library-updates.sh held", 1).stdout == ("expat 2.5-1+u9 has an update: 2.5-1+u10\n"
                                                               "openssl 3.5.1-1 has an update: 3.5.2-1\n")
    assert " libexpat1-dev" in sh(REFUSE, 1).stderr, "it names the packages to upgrade"
    sh("CORACLE_OLD_LIBRARIES=allow; " + REFUSE, 0)

    (work / "held").write_text("expat 2.5-1+u10\n")
    shutil.rmtree(work / "debian/backports")
    assert sh(REFUSE, 0).stdout == "unknown\n", "the mirror that is away could have an update"


def offer_llhttp(work, version, code):
    tree, package = work / "libllhttp-dev", work / "debian/trixie/llhttp.deb"
    control = f"Package: libllhttp-dev\nVersion: {version}\nArchitecture: all\n"
    for name, text in {"DEBIAN/control": control, "usr/include/llhttp.h": "", "usr/lib/any/libllhttp.a": code,
                       "usr/share/doc/libllhttp-dev/copyright": "MIT"}.items():
        run("install", "-D", "-m", "644", "/dev/stdin", tree / name, stdin=text)
    run("dpkg-deb", "--build", tree, package, environment={"SOURCE_DATE_EPOCH": "1000000000"})
    package.with_name("Packages").write_text(f"{control}Filename: ./{package.name}\nSize: {package.stat().st_size}\n"
                                             f"SHA256: {hashlib.sha256(package.read_bytes()).hexdigest()}\n\n")


def an_update_of_llhttp_is_taken_and_reported(work):
    def sh(command, status=0):
        return run("sh", "-euc", command, cwd=work, status=status, environment={"APT_CONFIG": str(work / "config")})

    def library(*options):
        folder = Path(sh(" ".join([llhttp, *options])).stdout.strip())
        shutil.copy(folder / "package", work / "held")
        return (folder / "lib/libllhttp.a").read_text()

    llhttp, check = "scripts/packages/llhttp.sh", "scripts/library-updates.sh held"
    offer_llhttp(work, "9.2.1-1", "first")
    (work / "sources.list").write_text(f"deb [allow-insecure=yes] copy:{work}/debian/bookworm ./\n")
    assert "authenticated" in sh(llhttp, 1).stderr
    (work / "sources.list").write_text(f"deb [trusted=yes] copy:{work}/debian/bookworm ./\n")
    assert library() == "first"
    sh(check)

    offer_llhttp(work, "9.2.1-1+deb13u1", "a fix")
    assert library() == "first", "an ordinary build needs no network"
    assert "has an update: 9.2.1-1+deb13u1" in sh(check, 1).stdout
    assert library("--update") == "a fix"
    sh(check)
    assert "llhttp 8.1.0 has an update" in sh("echo llhttp 8.1.0 >held; " + check, 1).stdout, "as 0.9.0 lists it"
    (work / "debian/trixie/llhttp.deb").unlink()
    assert "going on" in sh(llhttp + " --update").stderr and library() == "a fix"


def libgcc_is_listed_and_checked(work):
    """Also if its compiler is no package of Debian."""
    def check(status):
        return run("scripts/library-updates.sh", "licenses/VERSIONS", cwd=work, status=status,
                   environment={"APT_CONFIG": str(work / "config")}).stdout

    compiler = run(ROOT / "scripts/building/compiler.sh", "--gcc", status=None).stdout.split()
    if not compiler:
        skip_part("libgcc's licence: no GCC that builds releases")
        return
    libgcc = shutil.copy(run(*compiler, "-print-libgcc-file-name").stdout.strip(), work)
    run(ROOT / "scripts/packages/licenses.sh", work / "no-build", work / "licenses", libgcc)
    version = run(*compiler, "-dumpfullversion").stdout.strip()
    assert (work / "licenses/VERSIONS").read_text() == f"gcc {version}\n"
    assert "Runtime Library" in (work / "licenses/gcc.txt").read_text() and (work / "licenses/common-licenses/GPL-3").exists()
    check(0)
    (work / "licenses/VERSIONS").write_text("gcc 16.0.1\n")
    assert check(1) == f"gcc 16.0.1 has an update: {version}\n"


def an_updated_library_is_linked_although_it_looks_old(work):
    library, program = work / "library.a", work / "build/src/cmd/etcd"
    program.parent.mkdir(parents=True)
    (work / "build/build.ninja").write_text("rule link\n command = cp $in $out; echo LOAD $in >$out.map\n"
                                            f"build src/cmd/etcd: link {library}\n")

    def install(text):
        library.write_text(text)
        os.utime(library, (1e9, 1e9))  # as dpkg does
        return library.stat().st_ctime_ns

    def build():
        run("sh", "-euc", ". scripts/packages/common.sh; build_in build", cwd=work)
        return program.with_suffix(".map").stat().st_mtime_ns

    install("old")
    linked_ns = build()
    assert build() == linked_ns
    wait_for(lambda: install("new") > linked_ns, "a tick of the filesystem's clock")
    build()
    assert program.read_text() == "new"


if __name__ == "__main__":
    need("apt-get")
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as scratch:
        shutil.copytree(ROOT / "scripts", Path(scratch, "scripts"))
        shutil.copy(ROOT / "VERSION", scratch)
        pending_updates_are_refused(Path(scratch))
        if "bookworm" in Path("/etc/os-release").read_text():  # other systems have their own llhttp
            an_update_of_llhttp_is_taken_and_reported(Path(scratch))
            libgcc_is_listed_and_checked(Path(scratch))
        an_updated_library_is_linked_although_it_looks_old(Path(scratch))
