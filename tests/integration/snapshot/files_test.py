#!/usr/bin/env python3
"""Backups as people's files: what exits 0 can be restored, also where two save to one name; files
that the tools did not make stay as they are; links lead to what they name; what root makes for a
service belongs to it; what was killed is no hindrance.

    files_test.py ETCD ETCDCTL ETCDUTL
"""
import os
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import programs
from harness.client import grpc
from harness.cluster import Cluster, free_ports
from harness.raw import field
from harness.verdict import skip_part
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL, ETCDUTL = (os.path.abspath(path) for path in sys.argv[1:4])
SERVICE = 65534  # nobody: a user that is everywhere


def run(*args, api="3", fails=False, **options):
    done = programs.run(*args, status=None, environment={"ETCDCTL_API": api}, **options)
    assert (done.returncode != 0) == fails, (args, done.returncode, done.stdout, done.stderr)
    return done.stdout + done.stderr


def restore(snapshot, data, *more):
    return run(ETCDUTL, "snapshot", "restore", snapshot, "--data-dir", data, *more)


def check_saves_to_one_name(member, folder):
    """Under writes, so that each gets other bytes."""
    path = os.path.join(folder, "one.db")
    stop = threading.Event()

    def write():
        n = 0
        while not stop.is_set():
            n += 1
            run(ETCDCTL, "--endpoints", member.client, "put", "k%d" % (n % 50), "v%d" % n * 500)
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for i in range(4):
            saves = [subprocess.Popen([ETCDCTL, "--endpoints", member.client, "snapshot", "save", path],
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                     for _ in range(4)]
            assert [s.wait(60) for s in saves] == [0] * 4
            data = os.path.join(folder, "restored-%d" % i)
            restore(path, data)
            shutil.rmtree(data)
    finally:
        stop.set()
        writer.join()
    assert os.listdir(folder) == ["one.db"], "nothing else is left"
    return path


def check_no_plain_file(member, folder):
    target = os.path.join(folder, "pipe")
    os.mkfifo(target)
    text = run(ETCDCTL, "--endpoints", member.client, "snapshot", "save", target, fails=True)
    assert "not a plain file" in text, text
    os.unlink(target)


def check_links(snapshot, folder):
    link = os.path.join(folder, "latest.db")
    os.symlink(os.path.basename(snapshot), link)
    assert run(ETCDUTL, "snapshot", "status", link) == run(ETCDUTL, "snapshot", "status", snapshot)
    restore(link, os.path.join(folder, "linked"))


def check_backup(member, folder):
    """The v2 tool's: beside a snapshot of the same name, with a slash, below a folder that is new."""
    copy = os.path.join(folder, "copy")
    with open(copy + ".db", "w") as file:
        file.write("somebody's")
    command = [ETCDCTL, "backup", "--data-dir", member.dir, "--backup-dir"]
    assert member.alive()
    run(*command, copy + "-running", api="2")
    assert member.healthy() and "store" in os.listdir(copy + "-running/member")
    member.stop()
    for target in (copy, copy + "-2/", os.path.join(folder, "new", "folder")):
        run(*command, target, api="2")
        assert os.listdir(target) == ["member"] and "store" in os.listdir(target + "/member")
    assert open(copy + ".db").read() == "somebody's"


def owners(root):
    return {os.lstat(os.path.join(where, name)).st_uid
            for where, folders, files in os.walk(root) for name in folders + files}


def check_owner(member, snapshot, folder):
    """As root, on the directory of a service."""
    if os.geteuid() != 0:
        skip_part("the owners of restored files: needs root")
        return
    os.chown(folder, SERVICE, SERVICE)
    restore(snapshot, os.path.join(folder, "data"), "--wal-dir", os.path.join(folder, "wal"))
    assert owners(folder) == {SERVICE}
    for where, folders, files in os.walk(member.dir):
        for name in [where] + [os.path.join(where, n) for n in files]:
            os.chown(name, SERVICE, SERVICE)
    run(ETCDUTL, "export", "--data-dir", member.dir)
    assert owners(member.dir) == {SERVICE}
    run(ETCDUTL, "export", "--data-dir", member.dir, "--remove-store")
    run(ETCDUTL, "defrag", "--data-dir", member.dir)
    assert owners(member.dir) == {SERVICE}


def check_killed_restores(snapshot, folder):
    """With a log directory of its own, killed once that is there."""
    data, wal = os.path.join(folder, "data"), os.path.join(folder, "wal")
    command = [ETCDUTL, "snapshot", "restore", snapshot, "--data-dir", data, "--wal-dir", wal]
    killed = 0
    for _ in range(100):
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while process.poll() is None and not os.path.exists(wal):
            pass
        process.kill()
        process.wait()
        left_over = os.path.exists(wal) and not os.path.exists(data + "/member")
        killed += left_over
        if not left_over:
            shutil.rmtree(data, ignore_errors=True)
            shutil.rmtree(wal, ignore_errors=True)
        if killed == 3:
            break
    run(*command)
    assert os.listdir(data) == ["member"] and "wal-dir" not in os.listdir(data + "/member")
    with open(os.path.join(wal, "mine"), "w"):
        pass
    shutil.rmtree(data)
    run(*command, fails=True)
    assert os.path.exists(os.path.join(wal, "mine")), "what is somebody's stays"
    assert killed, "no restore was killed with its log there"
    print("%d restores were killed with their log there" % killed)

    # The mark of a killed restore names a directory that has since become another member's.
    shutil.rmtree(wal)
    run(*command, "--initial-cluster-token", "another")
    os.rename(data + "/member", data + "/member.restoring")
    with open(data + "/member.restoring/wal-dir", "w") as mark:
        mark.write("%016x %s" % (1, wal))
    run(*command, "--initial-cluster-token", "another", fails=True)
    assert os.listdir(wal), "the other member's log stays"

    # Its own log goes, also if the next try is for another cluster, as each backup of the v2 tool is.
    store, = os.listdir(data + "/member.restoring/store")
    with open("%s/member.restoring/store/%s/origin" % (data, store)) as origin, \
            open(data + "/member.restoring/wal-dir", "w") as mark:
        mark.write("%s %s" % (origin.read().split()[0], wal))
    os.mkdir(wal + "/lost+found")  # as on a volume of its own
    run(*command)


def check_blanks(snapshot):
    """--initial-cluster as people write it: what is restored starts."""
    cluster = Cluster(ETCD)
    member = cluster.members[0]
    absent, = free_ports(1)
    cluster.initial_cluster = lambda: "a=http://127.0.0.1:%d, m0=%s" % (absent, member.peer_url)
    restore(snapshot, member.dir, "--name", "m0", "--initial-advertise-peer-urls", member.peer_url,
            "--initial-cluster", cluster.initial_cluster())
    member.start().wait_for_log("now serving peer/client/metrics")
    cluster.stop()


def check_time_limit(folder):
    """Without a limit a save waits for its member; the variable sets one as the flag does."""
    path = os.path.join(folder, "x.db")
    for arguments, variables in ((["--command-timeout=1s"], {}), ([], {"ETCDCTL_COMMAND_TIMEOUT": "1s"})):
        done = subprocess.run([ETCDCTL, "--endpoints", "127.0.0.1:1", "snapshot", "save", path] +
                              arguments, env=programs.clean_environment(**variables), capture_output=True, text=True,
                              timeout=PATIENCE_S)
        assert done.returncode == 5 and os.listdir(folder) == [], done


def check_wrong_bytes(snapshot, folder):
    """A save names the server or the disk, whichever has changed a byte, and leaves no file."""
    def overwrite_draft():
        def draft():
            files = Path("/proc/%d/fd" % saving.pid).iterdir()
            return next((file for file in files if os.readlink(file).startswith(folder) and file.stat().st_size), None)
        with open(wait_for(draft, "the first piece is written"), "r+b") as file:
            file.write(b"x")
        return digest

    def stream(request, context):
        for piece in pieces:
            yield field(3, piece() if callable(piece) else piece)

    whole = Path(snapshot).read_bytes()
    store, digest, endpoint = whole[:-32], whole[-32:], "127.0.0.1:%d" % free_ports(1)[0]
    server = grpc.server(ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler(
        "etcdserverpb.Maintenance", {"Snapshot": grpc.unary_stream_rpc_method_handler(stream)})])
    server.add_insecure_port(endpoint)
    server.start()
    for pieces, said in (([store[:-1] + b"x", digest], "does not match what was received"),
                         ([store, bytes(32)], "does not match what was received"),
                         ([store], "sha256 checksum not found"), ([whole], "sha256 checksum not found"),
                         ([digest], "could not save"), ([store, overwrite_draft], "the disk gives back other bytes")):
        with subprocess.Popen([ETCDCTL, "--endpoints", endpoint, "snapshot", "save", folder + "/x.db"], text=True,
                              env=programs.clean_environment(), stderr=subprocess.PIPE) as saving:
            errors = saving.communicate(timeout=PATIENCE_S)[1]
        assert saving.returncode == 5 and said in errors and os.listdir(folder) == [], (len(pieces), errors)
    server.stop(None)


def check_nightly(member, folder):
    """etcd-backup: of several endpoints the first that answers; only this host's are removed."""
    program = os.path.join(os.path.dirname(ETCDCTL), "etcd-backup")
    host = os.uname().nodename
    others = "etcd-snapshot-20230101-another%s.db" % host
    names = ["etcd-snapshot-202301%02d-%s.db" % (day, host) for day in range(1, 12)]
    for name in names + [others]:
        open(os.path.join(folder, name), "w").close()
    environment = {"BACKUP_DIR": folder, "BACKUP_METRICS": os.path.join(member.cluster.dir, "metrics"),
                   "BACKUP_KEEP": "08", "ETCDCTL_ENDPOINTS": "127.0.0.1:1," + member.client,
                   "ETCDCTL_DIAL_TIMEOUT": "1s"}
    done = subprocess.run([program, "--config", os.devnull], env=os.environ | environment, capture_output=True,
                          text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    kept = sorted(os.listdir(folder))
    assert others in kept and len(kept) == 9 and names[4:] == [n for n in kept if n in names], kept
    restore(os.path.join(folder, kept[-1]), os.path.join(folder, "restored"))


def main():
    with Cluster(ETCD) as cluster:
        member, folders = cluster.members[0], iter(range(99))

        def folder():
            path = os.path.join(cluster.dir, "folder-%d" % next(folders))
            os.mkdir(path)
            return path
        snapshot = check_saves_to_one_name(member, folder())
        check_no_plain_file(member, folder())
        check_time_limit(folder())
        check_wrong_bytes(snapshot, folder())
        check_nightly(member, folder())
        check_links(snapshot, os.path.dirname(snapshot))
        check_killed_restores(snapshot, folder())
        check_blanks(snapshot)
        check_backup(member, folder())
        check_owner(member, snapshot, folder())
    print("ok")


if __name__ == "__main__":
    main()
