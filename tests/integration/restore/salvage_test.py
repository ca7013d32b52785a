#!/usr/bin/env python3
"""`etcdutl snapshot salvage`: the data of a store whose write-ahead log is damaged or lost."""
import json
import os
import shutil
import sys
from pathlib import Path

from common import Hosts, copy, files_in
from harness import rot
from harness.client import Client
from harness.programs import run
from harness.verdict import leave


def main(etcd):
    with Hosts(os.path.abspath(etcd), 1) as hosts:
        member, = hosts.members
        snapshot, older = Path(hosts.dir, "salvaged.db"), os.path.join(hosts.dir, "older")
        unflushed = os.path.join(hosts.dir, "unflushed")

        def salvage(folder=member.dir, *flags, status=0):
            return run(hosts.etcdutl, "snapshot", "salvage", snapshot, "--data-dir", folder, "--wal-dir", member.wal,
                       *flags, status=status).stderr

        def salvaged(says, folder=member.dir, *flags):
            snapshot.unlink(missing_ok=True)
            before, said = files_in(folder, member.wal), salvage(folder, *flags)
            assert says in said and files_in(folder, member.wal) == before, said
            return snapshot.read_bytes()

        hosts.write(5)
        member.stop()
        copy(member.dir + "/member", older)
        hosts.start().write(30)
        with Client(member) as client:
            lease = client.grant(1000)
            client.compact(10)
            for _ in range(6):
                client.put(b"large", bytes(1000000))
            revision = client.put(b"last", b"the last value").header.revision
        rot.wait_in_store(member, b"the last value")
        assert "the member runs" in salvage(status=1)
        member.stop()
        assert "is a write-ahead log" in salvage(member.wal, status=1)
        salvaged("It lacks entries", older, "--replay-wal=false")
        whole = salvaged("no later entry")
        assert salvaged("no later entry", older) == salvaged("no later entry", older, "--replay-wal") == whole
        assert "exists" in salvage(older, status=1) and snapshot.read_bytes() == whole

        # As a new member leaves its store if it crashes before its first flush.
        copy(older, unflushed)
        for path in Path(unflushed).glob("store/*/*"):
            if path.name not in ("origin", "history"):
                path.unlink()
        snapshot.unlink()
        assert "only its log has data" in salvage(unflushed, "--replay-wal=false", status=1)
        assert salvaged("no later entry", unflushed) == whole
        unmarked = os.path.join(hosts.dir, "unmarked")  # nothing shows whose log belongs to it
        copy(unflushed, unmarked)
        next(Path(unmarked).glob("store/*/origin")).unlink()
        snapshot.unlink()
        assert "no intact write-ahead log" in salvage(unmarked, status=1)

        # The playbooks and the chart read these figures.
        place = "-w", "json", "--data-dir", member.dir, "--wal-dir", member.wal
        report = json.loads(run(etcd, "doctor", "--preflight", *place[:2], *member.args()[1:], status=None).stdout)
        end, = (finding for finding in report["findings"] if finding["rule"] == "log-end")
        assert "term {term}, entry {index}, in cluster {cluster_id}".format(**end["values"]) in end["text"], end
        saved = json.loads(run(hosts.etcdutl, "snapshot", "salvage", Path(hosts.dir, "again.db"), *place).stdout)
        assert saved == {"revision": revision, "index": end["values"]["index"]}, saved

        log, = Path(member.wal).glob("*.wal")
        rot.flip(log, log.read_bytes().index(b"value 3"))
        assert salvaged("may lack acknowledged writes") == whole
        shutil.rmtree(member.wal)
        snapshot.unlink()
        for folder in older, unflushed:
            assert "no intact write-ahead log" in salvage(folder, "--replay-wal", status=1)
        with rot.flipped(*rot.value_at(member, 20)):
            assert "corrupt" in salvage(status=1) and not list(Path(hosts.dir).glob("salvaged*"))
        rows = rot.store_files(member, "*.row")[0]
        os.unlink(rows)
        assert salvaged("may lack acknowledged writes", os.path.dirname(rows)) == whole

        member.wipe()
        run(hosts.etcdutl, "snapshot", "restore", snapshot, *hosts.identity(member))
        hosts.start().verify()
        assert "%016x" % lease in run(hosts.etcdctl, "--endpoints", member.client, "lease", "list").stdout


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))
