#!/usr/bin/env python3
"""The start script of the image for Bitnami's files and chart, in a root folder of its own and without an engine.

    bitnami_test.py BUILD [CASE...]
"""
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import foreign, own_network
from harness.programs import clean_environment, run
from harness.verdict import run_cases
from harness.waiting import wait_for

PROGRAMS = Path(sys.argv[1], "src/cmd").resolve()
THEIR_ETCD = foreign.etcd("3.4")
DATA, SETTINGS = "/bitnami/etcd/data", "/opt/bitnami/etcd/conf/etcd.yaml"
START = ["/entrypoint.sh", "/run.sh"]
OPEN = {"ALLOW_NONE_AUTHENTICATION": "yes"}
# Only the command sees these mounts, so the removal of the folder cannot reach into them.
ENTER = """for folder in bin dev etc lib lib64 proc sys usr; do
    [ ! -e /$folder ] || mount --mkdir --rbind /$folder "$0/$folder"
done
mount --bind "$1" "$0/usr/local/bin"
mount -t tmpfs none "$0/dev/shm"
shift
exec unshare --root "$0" --setgid 0 --setuid "$@"
"""

# What their chart gives to a single Pod, and to the Job that runs before an upgrade.
CHART = {"ETCD_ON_K8S": "yes", "ETCD_DATA_DIR": DATA, "ETCD_ROOT_PASSWORD": "hidden"}
HOOK = CHART | {"ETCD_INITIAL_CLUSTER": "etcd-0=http://localhost:2379"}
POD = CHART | {"ETCD_NAME": "etcd-0", "ETCD_DISASTER_RECOVERY": "no", "ETCD_START_FROM_SNAPSHOT": "no",
               "ALLOW_NONE_AUTHENTICATION": "no", "ETCD_INITIAL_CLUSTER": "etcd-0=http://localhost:2380",
               "ETCD_ADVERTISE_CLIENT_URLS": "http://localhost:2379,http://localhost:1",
               "ETCD_LISTEN_CLIENT_URLS": "http://0.0.0.0:2379", "ETCD_BCRYPT_COST": "4"}


class Container:
    def __enter__(self):
        self.root = Path(tempfile.mkdtemp())
        self.root.chmod(0o755)
        shutil.copy(THEIR_ETCD, self.root / "theirs")
        run("install", foreign.ROOT / "packaging/container/bitnami/start.sh", self.root)
        run("install", "-d", "-m775", self.path(DATA), self.path(SETTINGS).parent)
        for name in "entrypoint.sh", "run.sh", "healthcheck.sh", "preupgrade.sh", "prestop.sh", "etcd":
            self.path(name).symlink_to("start.sh")
        return self

    def __exit__(self, *_):
        shutil.rmtree(self.root)

    def path(self, inside):
        return self.root / inside.lstrip("/")

    def command(self, words, user):
        return ["unshare", "--mount", "sh", "-ec", ENTER, self.root, PROGRAMS, str(user), *words]

    def run(self, words, variables, user=1001, status=0):
        return run(*self.command(words, user), environment=variables, status=status)

    @contextlib.contextmanager
    def serving(self, words, variables, user=1001):
        def is_healthy():
            assert member.poll() is None, self.path("log").read_text()
            return not self.run(["/healthcheck.sh"], variables, status=None).returncode

        with self.path("log").open("w") as log, subprocess.Popen(
                self.command(words, user), env=clean_environment(**variables), stderr=log) as member:
            try:
                wait_for(is_healthy, "a healthy member")
                yield
            finally:
                member.terminate()


def ctl(*words, **more):
    return run(PROGRAMS / "etcdctl", "--command-timeout=60s", *words, **more).stdout


def a_closed_folder_is_not_empty():
    for closed, variables in (("/restored", {"ETCD_DATA_DIR": "/restored"}), ("/above", {"ETCD_DATA_DIR": "/above/data"}),
                              ("/opt/bitnami/etcd/data", {}), ("/opt/bitnami/etcd/conf", {}),
                              (DATA, {"ETCD_DATA_DIR": "/dev/shm/new"}), (DATA, {"ETCD_START_FROM_SNAPSHOT": "yes"})):
        with Container() as box:
            run("install", "-d", "-m700", box.path(closed))
            assert "cannot look into " + closed in box.run([*START, "--version"], OPEN | variables, status=1).stderr


def a_member_with_data_runs_beside_a_closed_folder():
    for closed, named, used in (("/unused", "/unused", DATA), ("/opt/bitnami/etcd/data", "", DATA),
                                ("/opt/bitnami/etcd/conf", "", DATA), (DATA, "/own", "/own")):
        with Container() as box:
            run("install", "-d", "-m775", box.path(used))
            with box.serving(START, OPEN | {"ETCD_DATA_DIR": used}):
                ctl("put", "key", "value")
            run("install", "-d", "-m700", box.path(closed))
            with box.serving(START, OPEN | {"ETCD_DATA_DIR": named}):
                assert ctl("get", "key") == "key\nvalue\n"
            assert "cannot look into " + closed in box.path("log").read_text()
    with Container() as box:
        run("install", "-d", "-m775", box.path("/own"))
        run("install", "-d", "-m700", box.path("/opt/bitnami/etcd/data"))
        box.path(SETTINGS).write_text("data-dir: /own\n")
        for number, words in enumerate((START, ["/entrypoint.sh", "/etcd", "--config-file", SETTINGS],
                                        ["/etcd", "--data-dir=/own"])):
            with box.serving(words, OPEN):
                ctl("put", str(number), "value")
                assert ctl("get", "0") == "0\nvalue\n"
        doctor = box.run(["/etcd", "doctor", "--write-out=json"], OPEN, status=None)
        assert doctor.stdout and "cannot look into" not in doctor.stderr, doctor.stderr
        box.path(SETTINGS).rename(box.path("/own.yaml"))
        box.path(SETTINGS).parent.chmod(0o700)
        for words, variables in ([*START, "--data-dir=/own"], {}), (START, {"ETCD_CONFIG_FILE": "/own.yaml"}):
            with box.serving(words, OPEN | variables):
                assert ctl("get", "0") == "0\nvalue\n"
            assert "cannot look into /opt/bitnami/etcd/conf" in box.path("log").read_text()


def early_data_is_found_beside_a_flag_or_file():
    early = "/opt/bitnami/etcd/data"
    with Container() as box:
        run("install", "-d", "-m775", box.path(early))
        with box.serving(START, OPEN | {"ETCD_DATA_DIR": early}):
            ctl("put", "key", "value")
        for start in "/run.sh", "/etcd":
            script = f"/usr/local/bin/etcdutl defrag --data-dir {early}; exec {start}"
            with box.serving(["/entrypoint.sh", "sh", "-c", script], OPEN):
                assert ctl("get", "key") == "key\nvalue\n"
        box.path(SETTINGS).write_text(f"data-dir: {early}\n")
        with box.serving(START, OPEN | {"ETCD_START_FROM_SNAPSHOT": "yes"}):
            assert ctl("get", "key") == "key\nvalue\n"


def a_later_password_is_enforced():
    """An accepted difference: Milvus' fork of their image ignores it."""
    with Container() as box:
        with box.serving(START, OPEN):
            ctl("put", "key", "value")
        with box.serving(START, OPEN | {"ETCD_ROOT_PASSWORD": "hidden", "ETCD_BCRYPT_COST": "4"}):
            assert ctl("--user=root:hidden", "get", "key") == "key\nvalue\n"
            assert not ctl("get", "key", status=1)


def clients_log_in_with_the_same_file():
    variables = {"ETCD_ROOT_PASSWORD_FILE": "/password", "ETCD_BCRYPT_COST": "4"}
    long = "é" * 50
    for password in "hidden ", "\ufeffhidden", long:
        with Container() as box:
            box.path("password").write_bytes(password.encode() + b"\n")
            with box.serving(START, variables):
                ctl("--user=root:" + password, "put", "key", "value")
                ctl("get", "key", status=1)
            assert ("a login must include it" in box.path("log").read_text()) == (password != long)
    for content in "hidden".encode("utf-16"), ("x" + long).encode():
        with Container() as box:
            box.path("password").write_bytes(content)
            assert "of at most 72 bytes" in box.run(START, variables, status=1).stderr


def the_doctor_sees_the_members_settings():
    with Container() as box, box.serving(START, OPEN):
        said = box.run(["/etcd", "doctor", "--write-out=json"], OPEN | {"ETCD_NAME": "default"}, status=None).stdout
        assert said and "lost-data" not in said, said
        box.path(SETTINGS).write_text("misspelt: 1\n")
        assert "misspelt" in box.run(["/etcd", "doctor"], OPEN, status=None).stdout


def etcd_starts_after_a_member_that_was_root():
    theirs = ["/theirs", "--data-dir", DATA]
    with Container() as box:
        with box.serving(theirs, {}, user=1000):
            ctl("put", "old", "1")
        with box.serving(START, OPEN, user=0):
            ctl("put", "new", "2")
        for file in box.path(DATA).glob("member/wal/*"):  # as after enough writes
            os.chown(file, 0, 0)
        box.path(DATA + "/member/link").symlink_to("/theirs")
        box.path(DATA + "/member/second-name").hardlink_to(box.path("theirs"))
        box.run(["/usr/local/bin/etcdutl", "export", "--data-dir", DATA, "--target-version=3.4", "--whole-cluster"], {}, user=0)
        assert box.path("theirs").stat().st_uid == 0
        with box.serving(theirs, {}, user=1000):
            assert ctl("get", "", "--prefix") == "new\n2\nold\n1\n"


def files_as_people_save_them():
    def read(name, content, status=0):
        box.path("value").write_bytes(content)
        return box.run(["/entrypoint.sh", "printenv", name], {name + "_FILE": "/value"}, status=status)

    with Container() as box:
        for text in "voilà", "voilà\r\n", "\ufeffvoilà\n", "\n voilà\t\r\n\r\n", "voilà\u00a0\n":
            done = read("ETCD_NAME", text.encode())
            assert (done.stdout, done.stderr) == ("voilà\n", ""), done
        assert "UTF-16" in read("ETCD_NAME", "a".encode("utf-16"), status=1).stderr
        assert "with a value" in read("ETCD_NAME", b" \r\n", status=1).stderr
        for text in "voilà", "\ufeffvoilà", "voilà ", '"voilà"':
            done = read("ETCD_ROOT_PASSWORD", text.encode() + b"\n")
            assert done.stdout == text + "\n" and "voilà" not in done.stderr, done
            assert ("part of the value" in done.stderr) == (text != "voilà"), done
        done = read("ETCD_INITIAL_CLUSTER_TOKEN", b"token \n")
        assert done.stdout == "token \n" and "part of the value" in done.stderr, done
        box.path("value").write_bytes(b"yes\r\n")
        assert "part of the value" in box.run([*START, "--version"], OPEN | {"ETCD_DISASTER_RECOVERY_FILE": "/value"}).stderr
        box.path(SETTINGS).touch()
        assert "is empty" in box.run([*START, "--version"], OPEN).stderr
        box.path(SETTINGS).unlink()
        box.path(SETTINGS).mkdir()  # Docker's answer to a mount whose source is missing
        assert "is no file" in box.run([*START, "--version"], OPEN).stderr


def moves_within_their_chart():
    hook = ["/entrypoint.sh", "/preupgrade.sh"]
    two = {"ETCD_INITIAL_CLUSTER": HOOK["ETCD_INITIAL_CLUSTER"] + ",etcd-1=http://127.0.0.1:2379"}
    with Container() as box:
        assert "this Pod has no data" in box.run(START, POD | two, status=1).stderr
        with box.serving(["/theirs"], POD):
            ctl("put", "key", "value")
            ctl("user", "add", "root:hidden")
            ctl("auth", "enable")
            box.run(hook, HOOK)
            for reason, variables in (("to scale", two), ("rename it", {"ETCD_CFG_NAME": "a"}), ("v2", {"ETCD_ENABLE_V2": "true"}),
                                      ("cannot be listed", {"ETCD_ROOT_PASSWORD": "wrong"})):
                assert reason in box.run(hook, HOOK | variables, status=1).stderr
        with box.serving(START, POD):
            box.run(hook, HOOK)
            box.run(["/prestop.sh"], POD)
            assert ctl("--user=root:hidden", "get", "key") == "key\nvalue\n"
            ctl("get", "key", status=1)
        export = (foreign.ROOT / "docs/deploying/docker.md").read_text().split("  - |\n")[1].split("```")[0]
        for old, new in ("value", "later"), ("later", "last"):  # the init container runs at each start
            box.run(["sh", "-ec", export.replace("=3.5", "=3.4")], {"PATH": "/usr/local/bin:/usr/bin:/bin"})
            with box.serving(["/theirs"], POD):
                assert ctl("--user=root:hidden", "put", "key", new, "--prev-kv") == f"OK\nkey\n{old}\n"


if __name__ == "__main__":
    own_network.enter()
    Path("/etc/hosts").chmod(0o644)  # the test's own file
    run_cases([a_closed_folder_is_not_empty, the_doctor_sees_the_members_settings, etcd_starts_after_a_member_that_was_root,
               a_member_with_data_runs_beside_a_closed_folder, files_as_people_save_them, moves_within_their_chart,
               early_data_is_found_beside_a_flag_or_file, a_later_password_is_enforced,
               clients_log_in_with_the_same_file], only=sys.argv[2:])
