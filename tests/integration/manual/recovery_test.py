"""Sets up docs/deploying/production.md, sends its backups to a bucket as docs/operating/s3.md says, and runs docs/operating/undelete.md.

    recovery_test.py BUILD
"""
import re
import shutil
import sys

from harness import s3
from harness.archives import moment
from harness.packages import ROOT

from ledger import blocks, check_all_ran
from reader import enter, installed

SERVE = """import threading
from harness import s3
s3.Mock(address=("192.168.0.10", 9000))
threading.Event().wait()
"""
MISTAKE = """etcdctl put /app/config blue; etcdctl put /app/users/ann 1; etcdctl put /app/users/bob 2
LEASE=$(etcdctl lease grant 3600 | cut -d ' ' -f 2); etcdctl put /app/lock held --lease $LEASE
etcdctl del /app/ --prefix; etcdctl lease revoke $LEASE; etcdctl put /app/config green"""
REVISION = "$(etcdctl get none -w fields | sed -n 's/^\"Revision\" : //p')"
ARCHIVED = "etcd-backup snapshot s3://backups/archive probe.db --rev %s" % REVISION
RESTORED = "etcdctl get /app/ --prefix --print-value-only", "green\n1\n2\n"


def start_bucket(reader):
    shutil.copytree(ROOT / "tests/harness", reader.admin.outside("/root/harness"))
    reader.admin.write("/root/serve.py", SERVE)
    reader.admin.sh("systemd-run --unit bucket /usr/bin/python3 /root/serve.py")
    for host in reader.hosts.values():
        enter(host, "S3_URL=http://192.168.0.10:9000 S3_KEY_ID=%s S3_SECRET=%s" % (s3.KEY_ID, s3.SECRET))
    enter(reader.admin, "curl -s $S3_URL", repeat=True)


def bad_writes(reader):
    enter(reader.admin, "etcdctl put /shop/colour blue; etcdctl put /shop/price 5; REV=" + REVISION)
    enter(reader.admin, "etcdctl put /shop/colour red; etcdctl del /shop/price; etcdctl put /shop/beta on; "
          "etcdctl put /shop/lock held --lease $(etcdctl lease grant 3600 | cut -d ' ' -f 2)")
    said, = reader.run(*blocks("undelete.md", "Revert a range of keys"))
    enter(reader.admin, re.search(r"  (etcdctl .*)", said)[1])
    enter(reader.admin, "etcdctl get /shop/ --prefix --print-value-only", "blue\nheld\n5\n")


def before_a_compaction(reader):
    enter(reader.admin, MISTAKE)
    show, restore = blocks("undelete.md", "Undo a recent deletion")
    said, = reader.run(show)
    enter(reader.admin, "REV=" + re.search(r"add --rev (\d+)", said)[1])
    reader.run(restore)
    enter(reader.admin, *RESTORED)


def after_a_compaction(reader):
    enter(reader.admin, ARCHIVED, repeat=True)
    enter(reader.admin, "BEFORE=" + moment())
    enter(reader.admin, "etcdctl del /app/users/ --prefix; etcdctl put later 1; etcdctl compaction " + REVISION)
    enter(reader.admin, "etcdctl undelete /app/ --prefix 2>&1 | grep -e --from")
    enter(reader.admin, ARCHIVED, repeat=True)
    reader.follow("undelete.md", "Recover keys after a compaction")
    enter(reader.admin, *RESTORED)


def main(build):
    with installed(build, admin="192.168.0.10") as reader:
        reader.set_up_production()
        start_bucket(reader)
        reader.follow("s3.md")
        bad_writes(reader)
        before_a_compaction(reader)
        after_a_compaction(reader)
        reader.hosts["etcd1"].sh("systemctl stop etcd-archive; journalctl -u etcd-archive | grep '\"stopped\"'")


if __name__ == "__main__":
    main(*sys.argv[1:])
    check_all_ran()
