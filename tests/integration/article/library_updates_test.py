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


def offer_llhttp(work, revision, number, code):
    tree, package = work / "node-llhttp", work / "debian/bookworm/llhttp.deb"
    control = f"Package: node-llhttp\nVersion: {revision}\nArchitecture: all\n"
    header = "".join("#define LLHTTP_VERSION_%s %s\n" % pair for pair in zip(("MAJOR", "MINOR", "PATCH"), number.split(".")))
    files = {"DEBIAN/control": control, "usr/share/include/llhttp/llhttp.h": header}
    for name, text in (files | {f"usr/share/llhttp/{name}.c": code for name in ("api", "http", "llhttp")}).items():
        run("install", "-D", "-m", "644", "/dev/stdin", tree / name, stdin=text)
    run("dpkg-deb", "--build", tree, package, environment={"SOURCE_DATE_EPOCH": "1000000000"})
    package.with_name("Packages").write_text(f"{control}Filename: ./{package.name}\nSize: {package.stat().st_size}\n"
                                             f"SHA256: {hashlib.sha256(package.read_bytes()).hexdigest()}\n\n")


def an_update_of_llhttp_is_taken_and_reported(work):
    def sh(command, status=0):
        return run("sh", "-euc", "rm -rf lists; mkdir -p lists/partial; apt-get -qq update; " + command,
                   cwd=work, status=status, environment={"APT_CONFIG": str(work / "config")})

    llhttp, source = "scripts/building/llhttp.sh ", work / ".deps/llhttp/usr/share/llhttp/http.c"
    note, check = f'echo llhttp "$({llhttp} --version .deps/llhttp)" >held', "scripts/library-updates.sh held"
    (work / "config").write_text(f'Dir::Etc "{work}"; Dir::State::Lists "{work}/lists"; Dir::Cache "{work}";\n'
                                 'Dir::State::status "/dev/null";\n')
    offer_llhttp(work, 1, "8.1.0", "unsigned")
    (work / "sources.list").write_text(f"deb [allow-insecure=yes] copy:{work}/debian/bookworm ./\n")
    assert "authenticated" in sh(llhttp + "--fetch", 100).stderr
    (work / "sources.list").write_text(f"deb [trusted=yes] copy:{work}/debian/bookworm ./\n")
    offer_llhttp(work, 1, "6.0.10", "too old")
    assert "libllhttp 9.2.1" in sh(llhttp + "--fetch", 1).stderr and not source.exists()

    offer_llhttp(work, 2, "8.1.0", "a fix")
    sh(f"{llhttp} --fetch; {note}")
    unpacked_ns = source.stat().st_mtime_ns
    offer_llhttp(work, 3, "8.1.0", "a fix")
    sh(f"{check}; {llhttp} --update")
    assert source.stat().st_mtime_ns == unpacked_ns, "only other files of the package have changed"

    offer_llhttp(work, 4, "8.1.0", "another fix")
    assert "has an update" in sh(check, 1).stdout
    sh(f"{llhttp} --update; {note}; {check}")
    assert source.read_text() == "another fix" and source.stat().st_mtime_ns > unpacked_ns
    assert "llhttp 8.1.0 has an update" in sh("echo llhttp 8.1.0 >held; " + check, 1).stdout, "as 0.6.0 lists it"
    (work / "debian/bookworm/llhttp.deb").unlink()
    assert "going on" in sh(llhttp + "--update").stderr and source.exists()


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
        an_update_of_llhttp_is_taken_and_reported(Path(scratch))
        an_updated_library_is_linked_although_it_looks_old(Path(scratch))
