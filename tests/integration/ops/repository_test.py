#!/usr/bin/env python3
"""apt, with a state of its own, resolves the packages' dependencies, accepts the signed repository,
and refuses it after a change. Nothing is installed on this machine."""
import shutil
import tempfile
from pathlib import Path

from harness.programs import need
from harness.verdict import skip_part

from ops_common import BUILD, ROOT, run

KEY = "packages@example.org"


def check_dependencies(debs):
    """On a system without any package, if this machine has Debian's package lists."""
    empty = ["-o", "Dir::State::status=/dev/null", "-o", "Dir::Cache::pkgcache="]
    if run("apt-cache", *empty, "show", "libuv1", status=None).returncode:
        skip_part("the dependencies: this machine has no package lists")
        return
    plan = run("apt-get", *empty, "--simulate", "--no-install-recommends", "install", *debs).stdout
    for package in ("coracle", "libcoracle-dev", "libuv1", "libssl3"):
        assert f"Inst {package} " in plan, plan


def check_repository(work, debs):
    repository, state = work / "repository", work / "apt"
    for deb in debs:  # one release after another
        run(ROOT / "scripts/package-repository.sh", repository, KEY, deb, env={"GNUPGHOME": str(work)})
    (state / "etc/apt").mkdir(parents=True)
    (state / "etc/apt/sources.list").write_text(f"deb [signed-by={repository}/coracle.asc] copy:{repository} ./\n")
    (state / "conf").write_text(f'Dir "{state}"; Dir::Cache "{state}"; Dir::State "{state}";\n'
                                'Dir::State::status "/dev/null"; APT::Sandbox::User root;\n')

    def apt(*args, status=0):
        return run("apt-get", *args, status=status, cwd=state, env={"APT_CONFIG": str(state / "conf"), "LC_ALL": "C"})
    apt("update")
    apt("download", "coracle", "libcoracle1", "libcoracle-dev")
    assert all((state / deb.name).read_bytes() == deb.read_bytes() for deb in debs)
    for name, complaint in (("Packages", "Hash Sum mismatch"), ("InRelease", "BADSIG")):
        (repository / name).write_text((repository / name).read_text().replace("Coracle", "Changed"))
        shutil.rmtree(state / "lists")
        assert complaint in apt("update", status=100).stderr


def main():
    need("apt-ftparchive", "gpg", "gpg-agent", "dpkg-shlibdeps")
    with tempfile.TemporaryDirectory(prefix="coracle-apt-", ignore_cleanup_errors=True) as folder:
        for script in ("package-deb.sh", "package-library.sh"):
            run(ROOT / "scripts" / script, folder, BUILD)
        debs = sorted(Path(folder).glob("*.deb"))
        check_dependencies(debs)
        try:
            run("gpg", "--homedir", folder, "--batch", "--passphrase=", "--quick-generate-key", KEY, "ed25519", "sign")
            check_repository(Path(folder), debs)
        finally:
            run("gpgconf", "--homedir", folder, "--kill", "gpg-agent")


if __name__ == "__main__":
    main()
