"""An archive begins to be encrypted, and its key is rotated and retired. `history` tells when keys changed.

    keys_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP
"""
import random
import shutil
import sys
from pathlib import Path

from harness.archives import ALL, Archive, check_restore, keys_of
from harness.client import Client
from harness.cluster import Cluster
from harness.snapshots import Tools
from harness.verdict import leave, run_cases

TOOLS, BACKUP = Tools(*sys.argv[1:4]), sys.argv[4]
KEPT = Path(__file__).resolve().parents[2] / "data/archive-1"
OLD, NEW = 32 * "01", 32 * "02"
SECRET = random.Random(1).randbytes(2000)  # compression alone would leave it readable


def set_keys(archive, *lines):
    path = Path(archive.scratch, "keys")
    path.with_suffix(".new").write_text("\n".join(lines))
    path.with_suffix(".new").rename(path)
    archive.environment["BACKUP_KEY_FILE"] = str(path)


def stored(archive):
    return {path: path.read_bytes() for path in Path(archive.place).rglob("[!.]*") if path.is_file()
            and path.parent.name != "claims"}


def encryption():
    archive = Archive(BACKUP)
    with Cluster(TOOLS.etcd) as cluster, Client(cluster.members[0]) as client:
        set_keys(archive, "unencrypted", OLD)
        follower = archive.follow(cluster.endpoints(), "--check-interval=200ms")
        follower.wait_revision(client.put(b"plain").header.revision)
        set_keys(archive, OLD, "unencrypted")
        follower.wait_for_log("took a base", count=2)
        follower.wait_revision(client.put(b"old", SECRET).header.revision)
        set_keys(archive, NEW, OLD, "unencrypted")
        follower.wait_for_log("took a base", count=3)
        follower.wait_revision(client.put(b"new", SECRET).header.revision)
        follower.stop()
        check_restore(TOOLS, archive, 4, keys_of(client.get(**ALL)))
        set_keys(archive, NEW, "unencrypted")
        assert "revision 4:" in archive.snapshot(), "the present needs only the new key"
        said = archive.refusal("--rev=2")
        assert archive.place + "/timelines/0001/" in said and "keys lacks" in said, said

        before = stored(archive)
        client.put(b"later", SECRET)
        set_keys(archive, OLD, "unencrypted")
        for environment, words in ({}, "keys lacks"), ({"BACKUP_KEY_FILE": ""}, "set BACKUP_KEY_FILE"):
            follower = archive.follow(cluster.endpoints(), environment=environment)
            follower.wait_for_log(words, count=1)
            follower.kill()
        assert stored(archive) == before, "a follower without the key writes nothing"

        set_keys(archive, NEW, OLD, "unencrypted")
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(5)
        archive.run("base", "--endpoints", cluster.endpoints(), "--command-timeout=60s", "--dial-timeout=60s")
        follower.stop()
        assert not any(SECRET[1000:1016] in content for content in stored(archive).values())
        for path in before:  # as pruning does in time
            if path.parent.name in ("bases", "changes", "promises"):
                path.unlink()
        set_keys(archive, NEW)
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(client.put(b"last").header.revision)
        follower.stop()
        archive.run("verify")
        assert archive.spans() == [(1, "restorable", 5, 6)], archive.spans()


def a_key_is_removed_early():
    archive = Archive(BACKUP)
    set_keys(archive, OLD)
    with Cluster(TOOLS.etcd) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), "--check-interval=200ms")
        follower.wait_healthy()
        follower.wait_revision(client.put(b"k").header.revision)
        set_keys(archive, NEW)
        follower.wait_for_log("needs a base", "keys lacks")
        follower.wait_for_log("a drill has passed", count=2)
        follower.wait_healthy()
        follower.stop()
    assert "revision 2: 1 keys" in archive.snapshot()


def followers_without_the_key():
    """One runs while the encryption begins, and one comes with a new cluster."""
    archive, keyless = Archive(BACKUP), {"BACKUP_KEY_FILE": ""}
    set_keys(archive, OLD, "unencrypted")
    with Cluster(TOOLS.etcd) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), "--check-interval=200ms", environment=keyless)
        follower.wait_healthy()
        follower.wait_for_log("the retention is recorded")
        archive.run("base", "--endpoints", cluster.endpoints(), "--command-timeout=60s", "--dial-timeout=60s")
        follower.wait_for_log("cannot check the archive", "set BACKUP_KEY_FILE")
        before = stored(archive)
        client.put(b"k", SECRET)
        follower.wait_for_log("cannot write to the archive", "set BACKUP_KEY_FILE")
        follower.wait_healthy(False)
        follower.kill()
    with Cluster(TOOLS.etcd) as cluster:
        follower = archive.follow(cluster.endpoints(), environment=keyless)
        follower.wait_for_log("cannot use the archive", "set BACKUP_KEY_FILE")
        follower.kill()
    assert stored(archive) == before


def a_destroyed_head():
    archive = Archive(BACKUP)
    set_keys(archive, OLD)
    with Cluster(TOOLS.etcd) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(1)
        follower.wait_revision(client.put(b"k").header.revision)
        follower.kill()
        with open(archive.files("changes")[-1], "r+b") as last:
            last.write(bytes(64))
        follower = archive.follow(cluster.endpoints())
        follower.wait_for_log(last.name, "it is damaged")
        follower.wait_revision(client.put(b"later").header.revision)
        follower.stop()
    assert "revision 3: 2 keys" in archive.snapshot()


def history():
    archive = Archive(BACKUP)
    shutil.copytree(KEPT, archive.place)

    def listed(*words):
        return [line.split(", ") for line in archive.run("history", *words).stdout.splitlines()]

    changed, deleted = listed("a")
    assert changed == ["timeline 1", "revision 3", "2026-12-26T08:12:10.004Z", 'changed "a"'], changed
    assert deleted == ["timeline 1", "revision 5", "2026-12-26T08:12:10.127Z", 'deleted "a"'], deleted
    assert [line[3] for line in listed("", "--prefix", "--deletions")] == ['deleted "a"', 'deleted "b"']
    between = listed("a", "z", "--since", "2026-12-26 09:12:10.005 +0100", "--until=@1798272730.126")
    assert [line[3] for line in between] == ['created "b"', 'created "c"']
    done = archive.run("history", "e", "--prefix")
    assert done.stdout.count("revision 8") == 5 and "lacks the changes of revisions 6 to 7" in done.stderr, done
    assert "no such change" in archive.run("history", "a", "--timeline=2", status=1).stderr
    assert "revision 4:" in archive.snapshot("--time", "2026-12-26 08:12:10.1+00:00")
    for time in "", "2026-02-30T10:00:00Z":
        assert "--time" in archive.run("snapshot", archive.output, "--time", time, status=128).stderr


if __name__ == "__main__":
    run_cases([history, encryption, a_key_is_removed_early, followers_without_the_key, a_destroyed_head])
    leave()
