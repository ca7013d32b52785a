"""Sets up docs/deploying/production.md, causes each disaster of docs/operating/disaster-recovery.md, and ends it with that page's commands.

    drills_test.py BUILD CLOCK_SHIFT_LIBRARY
"""
import shutil
import sys

from ledger import blocks, check_all_ran
from reader import PASSWORD, enter, installed

PAGE = "disaster-recovery.md"
SHIFT = "/usr/lib/clock_shift.so"
LOSE = "systemctl kill -s KILL etcd; systemctl stop etcd; rm -r /var/lib/etcd/member"


def lost_member(reader):
    reader.hosts["etcd3"].sh(LOSE)
    reader.recover_as(PAGE, "Recover a failed member")
    reader.recover_as(PAGE, "Ask for the next step")


def lost_majority(reader):
    for host in reader.members[1:]:
        host.sh(LOSE)
    call = reader.recover_as(PAGE, "Recover from quorum loss", gone=["etcd2", "etcd3"], until="of its former 3 voters")
    reader.follow("production.md", "Configure", hosts=reader.members[1:])
    reader.recover(*call, spare=reader.members[1:])
    reader.hosts["etcd1"].sh("systemctl restart etcd")  # must not remove the others again


def wrong_backup(reader):
    reader.admin.sh("cp /root/early.db /root/etcd.db")
    reader.recover_as("backup.md", "Restore a cluster from a snapshot")
    enter(reader.admin, "etcdctl get /app/ --prefix --print-value-only", "blue\n", repeat=True)
    reader.recover_as(PAGE, "Restored the wrong backup")


def volume_snapshots(reader):
    take, *go_back = blocks(PAGE, "Roll back to a VM or volume snapshot")
    for host in reader.members:
        enter(reader.admin, "ETCDCTL_ENDPOINTS=https://%s:2379 etcdctl put moment %s" % (host.address, host.name), repeat=True)
        reader.run(take, [host])
    enter(reader.admin, "etcdctl put moment later", repeat=True)
    revert, _ = go_back
    reader.run(revert)
    lines = "".join(reader.run(blocks(PAGE, "Find the member with the newest data")[0]))
    enter(reader.admin, "etcdutl newest <<END\n%sEND" % lines, "etcd3\n")
    reader.recover_as(PAGE, "Roll back to a VM or volume snapshot", 2)
    enter(reader.admin, "etcdctl get moment --print-value-only", "etcd3\n", repeat=True)


def clone(reader):
    reader.follow(PAGE, "Clone a cluster")
    enter(reader.admin, "env -i etcdctl --endpoints 127.0.0.1:12379 --user 'root:%s' get moment --print-value-only" % PASSWORD,
          "etcd3\n", repeat=True)
    reader.admin.sh("systemctl stop etcd-clone")


def full_disk(reader):
    reader.hosts["etcd3"].sh("! cat /dev/zero >/var/lib/etcd/old-snapshot.db")
    enter(reader.hosts["admin"], """
        for i in $(seq 10); do
            head -c 1000000 /dev/zero | ETCDCTL_ENDPOINTS=https://192.168.0.11:2379 etcdctl put ballast
        done
        curl -s http://192.168.0.13:2381/metrics | grep -x 'coracle_disk_full 1'""", repeat=True)
    reader.follow(PAGE, "Recover from a full disk")


def expired_certificate(reader):
    """A member refuses a file that has expired, so these expire 20 seconds after they are made."""
    enter(reader.hosts["admin"], "LD_PRELOAD=%s CLOCK_SHIFT_S=%d etcdutl cert renew pki --days 1" % (SHIFT, 20 - 86400))
    reader.hand_out_certificates()
    reader.follow(PAGE, "Renew expired certificates")
    reader.hand_out_certificates()
    reader.hosts["etcd2"].sh("systemctl restart etcd")  # new connections between members work too


def wrong_clock(reader):
    """The hosts share this machine's clock, so only the member's process sees another time."""
    host, drop_in = reader.hosts["etcd2"], "/etc/systemd/system/etcd.service.d/clock.conf"
    host.write(drop_in, "[Service]\nEnvironment=LD_PRELOAD=%s CLOCK_SHIFT_S=3600\n" % SHIFT)
    host.sh("systemctl daemon-reload; systemctl restart etcd")
    reader.follow(PAGE, "Fix clock skew")
    reader.follow("production.md", "Verify the cluster")
    host.sh("rm %s; systemctl daemon-reload; systemctl restart etcd" % drop_in)
    (commands, output), = blocks(PAGE, "Fix clock skew")
    reader.run((commands, output.replace("wrong", "right")))


def lost_password(reader):
    admin = reader.hosts["admin"]
    enter(admin, "rm pki/root.*; etcdutl cert revoke pki root; "
          "etcdutl cert create pki --clients root")
    enter(admin, *blocks(PAGE, "Reset a lost root password")[0], password="second")
    enter(admin, "etcdctl --user root:second user get root", "User: root\nRoles: root\n")
    enter(admin, "etcdctl --user 'root:%s' user list 2>&1 | grep 'authentication failed'" % PASSWORD)


def check_whole(reader, written):
    """Each member is one of three, and has every key."""
    reader.follow("production.md", "Verify the cluster")
    for host in reader.members:
        ctl = "ETCDCTL_ENDPOINTS=https://%s:2379 etcdctl " % host.address
        enter(reader.hosts["admin"], ctl + "member list", "…, started, …\n" * 3, repeat=True)
        enter(reader.hosts["admin"], ctl + "get /app/ --prefix --print-value-only", written + "blue\n", repeat=True)


def main(build, shift):
    with installed(build, admin="192.168.0.10") as reader:
        for host in reader.hosts.values():
            shutil.copy(shift, host.outside(SHIFT))
        reader.hosts["etcd3"].sh("mount -t tmpfs -o size=600m,mode=700,uid=etcd,gid=etcd disk /var/lib/etcd")
        reader.set_up_production()
        enter(reader.admin, "ETCDCTL_ENDPOINTS=https://192.168.0.11:2379 etcdctl snapshot save /root/early.db")
        written = ""
        for number, drill in enumerate([lost_member, lost_majority, wrong_backup, volume_snapshots, clone, full_disk,
                                        expired_certificate, wrong_clock, lost_password]):
            enter(reader.hosts["admin"], "etcdctl put /app/%d %s" % (number, drill.__name__), repeat=True)
            written += drill.__name__ + "\n"
            check_whole(reader, written)
            drill(reader)
        check_whole(reader, written)


if __name__ == "__main__":
    main(*sys.argv[1:])
    check_all_ran()
