"""Builds with conda-forge's newest gcc, protobuf-c, OpenSSL, nghttp2, curl and c-ares, and runs the tests that lean on
them. No version is pinned, so this test can fail without a change of ours: users' systems will then soon do the same."""
import json
import re
import subprocess
import tempfile
from pathlib import Path

from harness import foreign
from harness.programs import clean_environment, run
from harness.verdict import leave, skip

# The least versions, by environment. In a single one, curl and nghttp2 would hold OpenSSL back.
PACKAGES = {"tools": {"gcc": "16", "openssl": "4.0", "protobuf-c": "1.5.2"},
            "http": {"libnghttp2": "1.68", "libcurl": "8.23", "c-ares": "1.34"}}
TESTS = """rpc-bad_calls rpc-call rpc-data_source rpc-flood rpc-formats rpc-http1 rpc-http1_fetch
    rpc-http2 rpc-pings rpc-real-clients rpc-window
    tls-clusters tls-crowds tls-habits tls-reloading tls-settings tls-socket tls-surroundings tls-tools tls-verification
    tls-providers objects-credentials objects-mock proxy-srv""".split()


def install(work):
    try:
        for folder, least in PACKAGES.items():
            foreign.conda_install(work / folder, *least)
    except foreign.Unavailable as reason:
        skip(str(reason))
    run("sh", "-c", "rm -r include/openssl lib/libssl.so lib/libcrypto.so", cwd=work / "http")  # only curl may load its own


def configure(work, environment):
    """This gcc brings its own C library, but the other libraries need the system's."""
    triplet = run("cc", "-print-multiarch").stdout.strip()
    compiler = f"{work}/tools/bin/gcc --sysroot=/ -B/usr/lib/{triplet} -idirafter /usr/include/{triplet}"
    subprocess.run(["meson", "setup", work / "build", "-Doptimization=0", "-Ddebug=false", "-Dwerror=true",
                    f"-Dpkg_config_path={work}/tools/lib/pkgconfig,{work}/http/lib/pkgconfig",
                    f"-Dc_link_args=-Wl,-rpath,{work}/tools/lib:{work}/http/lib"],
                   cwd=foreign.ROOT, env=environment | {"CC": compiler}, check=True)


def check_versions(work):
    def numbers(version):
        return [int(number) for number in re.findall(r"\d+", version)]

    libraries = json.loads(run("meson", "introspect", "--dependencies", work / "build").stdout)
    got = {library["name"]: library["version"] for library in libraries}
    got |= {"openssl": got["libssl"], "protobuf-c": got["libprotobuf-c"], "c-ares": got["libcares"]}
    program = work / "build/src/cmd/etcd-backup"
    got["gcc"] = max(re.findall(r"GCC: .*\) (\S+)", run("readelf", "-p", ".comment", program).stdout), key=numbers)
    for name, least in (PACKAGES["tools"] | PACKAGES["http"]).items():
        print(name, got[name], flush=True)
        assert numbers(got[name]) >= numbers(least), (name, least)
    assert f"{work}/bin/protoc " in (work / "build/build.ninja").read_text()
    loaded = run("ldd", program).stdout
    for library in "tools/lib/libssl", "tools/lib/libcrypto", "http/lib/libnghttp2", "http/lib/libcurl":
        assert f"{work}/{library}.so" in loaded, loaded


def main(work):
    install(work)
    environment = clean_environment(OPENSSL=str(work / "tools/bin/openssl"))
    (work / "bin").mkdir()
    for program in "protoc", "protoc-gen-c":
        (work / "bin" / program).symlink_to(work / "tools/bin" / program)
    environment["PATH"] = f"{work}/bin:{environment['PATH']}"
    configure(work, environment)
    subprocess.run(["ninja", "--quiet", "src/cmd/etcd-backup"], cwd=work / "build", env=environment, check=True)
    check_versions(work)
    subprocess.run(["meson", "test", "--print-errorlogs", "--timeout-multiplier=3", *TESTS], cwd=work / "build",
                   env=environment, check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as scratch:
        main(Path(scratch))
    leave()
