"""Log outputs, rotation, the level of a running member, the lines that scripts wait for, and the two
settings that change how files are used."""
import gzip
import json
import pathlib
import re
import shutil
import socket
import subprocess

from harness.client import b64, wait_leader
from harness.cluster import Cluster, http_get
from harness.verdict import skip_part
from harness.waiting import wait_for

from common import ETCD, ask, ctl, post, refusal, run, tool

MIB = 1 << 20
OLD_LINES = b'{"msg":"older"}\n' * (MIB // 16 - 10)
READY = "ready to serve client requests"


def one_member(*flags):
    """Not started yet. DIR in a flag stands for the test's folder."""
    cluster = Cluster(ETCD)
    cluster.flags = [flag.replace("DIR", cluster.dir) for flag in flags]
    return cluster.members[0], pathlib.Path(cluster.dir)


def start_under(member, *command):
    """Starts it through a command that runs its arguments. False if this host does not allow that command."""
    if not shutil.which(command[0]) or subprocess.run([*command, "true"], capture_output=True).returncode:
        skip_part("this host cannot run %s" % " ".join(map(str, command)))
        return False
    args = member.args()
    member.args = lambda: [*command, *args]
    member.start().wait_healthy()
    return True


def start_with_mount(member, *mount):
    return start_under(member, "unshare", "-rm", "sh", "-c", 'mount %s && exec "$@"' % " ".join(mount), "sh")


def set_level(member, body):
    return ask(member, "PUT", "/config/local/log", body)[:2]


def several_outputs():
    member, folder = one_member("--log-outputs=stderr,DIR/a.log,DIR/b.log,DIR/a.log,stderr", "--log-level=",
                                "--log-format=")
    member.start()
    member.wait_for_log(READY)
    wait_for(lambda: member.log_text() == (folder / "a.log").read_text() == (folder / "b.log").read_text(),
             "the same lines in all three")
    assert member.log_text().count(READY) == 1
    assert refusal("--log-outputs=%s/no/log" % folder).endswith("no/log: no such file or directory")


def rotation():
    member, folder = one_member("--log-outputs=DIR/etcd.log", "--enable-log-rotation",
                                '--log-rotation-config-json={"maxsize":1,"MaxBackups":2,"compress":true}')
    strangers = ["etcd-notes.log", "etcd-2001-01-01T00-00-00.000.log.keep", "etcd2-2001-01-01T00-00-00.000.log"]
    for name in strangers + ["etcd-2001-01-01T00-00-00.000.log.gz", "etcd-2002-01-01T00-00-00.000.log"]:
        (folder / name).write_bytes(3 * OLD_LINES)
    (folder / "etcd.log").write_bytes(OLD_LINES)

    def backups():
        return sorted(path for path in folder.glob("etcd-*") if path.name not in strangers)
    member.start()
    wait_for(lambda: [p.suffix for p in backups()] == [".gz"] * 2 and "-2002-" in backups()[0].name, backups)
    assert [gzip.decompress(path.read_bytes()) for path in backups()] == [3 * OLD_LINES, OLD_LINES]
    wait_for(lambda: READY in (folder / "etcd.log").read_text(), "the new file")
    member.stop()
    member.cluster.flags[-1] = '--log-rotation-config-json={"maxage":7}'
    member.start()
    wait_for(lambda: len(backups()) == 1 and "-2002-" not in backups()[0].name, backups)
    assert all((folder / name).exists() for name in strangers)
    for text, reason in (("{", "improperly formatted"), ('{"maxsize":"1"}', 'maxsize is "1"'), ("[]", "invalid log")):
        assert reason in refusal(*member.cluster.flags[:2], "--log-rotation-config-json=" + text)
    assert "requires a single file path" in refusal("--enable-log-rotation")


def full_disk_stops_only_the_log():
    member, folder = one_member("--log-outputs=DIR/small/new/etcd.log", "--enable-log-rotation",
                                "--warning-unary-request-duration=1ns")
    (folder / "small").mkdir()
    if not start_with_mount(member, "-t tmpfs -o size=64k tmpfs", str(folder / "small")):
        return
    small = pathlib.Path("/proc/%d/root%s/small" % (member.process.pid, folder))
    subprocess.run(["dd", "if=/dev/zero", "of=%s/filler" % small, "count=200"], capture_output=True)

    def put():
        return post(member, "kv/put", key=b64(b"k"))
    wait_for(lambda: put() and "cannot write the log file" in member.log_tail(), "the warning on stderr")
    assert put() and member.healthy()
    (small / "filler").unlink()
    log = small / "new/etcd.log"
    wait_for(lambda: put() and "dropped log lines" in log.read_text(), "the count of lost lines")
    assert all(json.loads(line)["msg"] for line in log.read_text().split("\n")[:-1])


def journal():
    for form in ("json", "console"):
        member, folder = one_member("--log-outputs=systemd/journal", "--log-format=" + form, "--unsafe-no-fsync")
        (folder / "systemd/journal").mkdir(parents=True)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journald:
            journald.bind(str(folder / "systemd/journal/socket"))
            journald.settimeout(60)
            if not start_with_mount(member, "--bind", str(folder), "/run"):
                return
            entries = [dict(line.split("=", 1) for line in journald.recv(MIB).decode().splitlines()) for _ in range(5)]
        assert (entries[0]["PRIORITY"], entries[0]["PACKAGE"], entries[0]["SYSLOG_IDENTIFIER"]) == ("6", "etcd", "etcd")
        assert [e["PRIORITY"] for e in entries if "can lose acknowledged" in e["MESSAGE"]] == ["4"], entries
        set_level(member, '{"Level":"info"}')
        member.wait_for_log("set log level")  # on stderr, because the journal is gone


def level_changes():
    member, _ = one_member("--log-level=warning")
    member.start().wait_healthy()
    assert set_level(member, '{"Level":"lo\\"ud"}') == (400, b'{"message":"Invalid log level lo\\"ud"}')
    assert set_level(member, "INFO") == (400, b'{"message":"Invalid json body"}')
    assert ask(member, "GET", "/config/local/log")[0] == 405
    assert set_level(member, '{"Level":"INFO"}') == (204, b"")
    ctl(member, "compact", "1")
    member.wait_for_log("finished scheduled compaction")
    assert "starting an etcd server" not in member.log_text()
    for command in ("user add root:pw", "user add ann:pw", "auth enable"):
        ctl(member, *command.split())
    for user, status in ((None, 400), ("ann", 403), ("root", 204)):
        headers = user and {"Authorization": post(member, "auth/authenticate", name=user, password="pw")["token"]}
        assert ask(member, "PUT", "/config/local/log", '{"Level":"ERROR"}', headers)[0] == status, user


def lines_for_frameworks():
    member, _ = one_member("--listen-client-urls=http://localhost:0,http://127.0.0.2:0")
    line = member.start().wait_for_log("serving client traffic insecurely; this is strongly discouraged!", count=2)
    address = re.search("serving insecure client requests on (.+), this is strongly discouraged!", line)[1]
    assert json.loads(line)["address"] == address and http_get("http://%s/health" % address)[0] == 200
    assert len(member.log_lines(READY)) == len(member.log_lines('"status":"SERVING"')) == 2
    assert member.log_lines("serving peer traffic", member.peer_url.removeprefix("http://"))
    member.stop()


def lines_for_scripts():
    member, folder = one_member("--max-snapshots=3", "--v2-deprecation=gone", "--snapshot-catchup-entries=77",
                                "--bootstrap-defrag-threshold-megabytes=9", "--feature-gates=PriorityRequest=true")
    member.start().wait_healthy()
    for text in ("--max-snapshots is deprecated", "--v2-deprecation is deprecated", '"v2-deprecation":"write-only"',
                 '"snapshot-catchup-entries":77', "Skipping defragmentation"):
        member.wait_for_log(text)
    db, data = str(folder / "db"), "--data-dir=%s/restored" % folder
    said = [json.loads(line)["msg"] for line in ctl(member, "snapshot", "save", db).splitlines() if line[0] == "{"]
    assert said == ["created temporary db file", "fetching snapshot", "fetched snapshot", "saved"], said
    said = tool("etcdutl", "snapshot", "restore", db, data, "--for-etcd", "--bump-revision=5", "--mark-compacted")
    for text in ("restoring snapshot", "added member", "bumping latest revision", "restored snapshot"):
        assert "\t%s\t" % text in said, said
    member.stop()
    for directory in (data, "--data-dir=" + member.dir):
        assert "finished defragmenting directory" in tool("etcdutl", "defrag", directory)
    migrate = ["etcdutl", "migrate", data, "--force", "--target-version"]
    assert 'forcefully set storage version\t{"storage-version": "3.8"}' in tool(*migrate, "3.8")
    assert "updated storage version" in tool(*migrate, "3.7")
    assert 'storage version up-to-date\t{"storage-version": "3.7"}' in tool(*migrate, "3.7")
    assert 'parsing "b": invalid syntax' in tool(*migrate, "3.b", code=128)


def compaction_lines_after_a_restart():
    with Cluster(ETCD, 3, ["--compact-hash-check-time=2s"]) as cluster:
        leader = wait_leader(cluster.members)
        follower = next(m for m in cluster.members if m is not leader)
        for _ in range(6):
            post(leader, "kv/put", key=b64(b"k"))
        post(follower, "kv/compaction", revision=5)
        follower.wait_for_log("finished scheduled compaction")
        follower.stop()
        wait_for(lambda: any("finished compaction hash check" in m.log_text() for m in cluster.members), "a check")
        follower.start()
        follower.wait_for_log("finished scheduled compaction", count=2)


def no_fsync():
    member, _ = one_member("--unsafe-no-fsync")
    for start in (1, 2):
        member.start().wait_healthy()
        member.wait_for_log("--unsafe-no-fsync is set", count=start)
        assert post(member, "kv/put", key=b64(b"k"))["header"]["revision"] == str(start + 1)
        member.kill()
    for unsafe in (True, False):
        member, folder = one_member("--unsafe-no-fsync=%s" % unsafe)
        if not start_under(member, "strace", "-Df", "--seccomp-bpf", "-e", "fsync,fdatasync", "-o", folder / "calls"):
            return
        post(member, "kv/put", key=b64(b"k"))
        member.kill()
        calls = folder / "calls"
        wait_for(lambda: re.search(r"(?m)^%d +\+\+\+ killed" % member.process.pid, calls.read_text()), "strace's last line")
        assert ("sync(" in calls.read_text()) != unsafe


def mlock():
    member, _ = one_member("--memory-mlock")
    member.start().wait_healthy()
    post(member, "kv/put", key=b64(b"k"))
    wait_for(lambda: member.memory_kib("VmLck") or "cannot lock all" in member.log_text(), "locked memory")
    member.stop()
    if start_under(member, "unshare", "-r", "prlimit", "--memlock=0"):
        member.wait_for_log("cannot lock all of the store")
        assert post(member, "kv/range", key=b64(b"k"))["count"] == "1"


def votes_name_both_logs():
    with Cluster(ETCD, 3) as cluster:
        wait_leader(cluster.members)
        vote = re.compile(r"grants the MsgVote of \w+ for term \d+ \[its log: term 1, index 3; own log: term 1, index 3\]")
        wait_for(lambda: any(vote.search(member.log_text()) for member in cluster.members), "a vote in a log")


run(several_outputs, rotation, full_disk_stops_only_the_log, journal, lines_for_frameworks, lines_for_scripts,
    compaction_lines_after_a_restart, no_fsync, mlock, level_changes, votes_name_both_logs)
