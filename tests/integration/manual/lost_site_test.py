"""Sets up docs/deploying/production.md and the continuous backup, loses all members, and follows the drill in docs/operating/backup.md.

    lost_site_test.py BUILD
"""
import sys

from ledger import blocks, check_all_ran
from reader import enter, installed

LOSE = "systemctl kill -s KILL etcd; systemctl stop etcd; rm -r /var/lib/etcd/member /etc/etcd/tls /backups"
AS_APP = "ETCDCTL_CERT=pki/app.crt ETCDCTL_KEY=pki/app.key etcdctl "


def main(build):
    with installed(build, admin="192.168.0.10") as reader:
        admin = reader.admin
        reader.set_up_production()
        reader.follow("backup.md", "Continuous backup")
        enter(admin, "LEASE=$(etcdctl lease grant 7200 | cut -d ' ' -f 2); etcdctl put /app/last word --lease $LEASE")
        enter(admin, "curl -s http://127.0.0.1:2389/metrics | grep '^coracle_archive_revision '",
              "coracle_archive_revision 3\n", repeat=True)
        reader.follow("backup.md", "Monitor and verify the archive", "Test the backup with a restore drill",
                      "Point-in-time recovery (PITR)")
        admin.sh("systemctl enable --now etcd-drill.timer && systemctl start etcd-drill")
        admin.sh("ls /var/lib/etcd-backup/archive-*")

        for host in reader.members:
            host.sh(LOSE)
        reader.hand_out_certificates()
        reader.follow("production.md", "Configure")
        reader.recover_as("backup.md", "Recover from the loss of a site", spare=reader.members)
        reader.follow("production.md", "Verify the cluster", "Enable backups")
        reader.run(blocks("backup.md", "Recover from the loss of a site")[1])

        enter(admin, AS_APP + "get /app/ --prefix --print-value-only", "blue\nword\n")
        enter(admin, AS_APP + "put /other red 2>&1 | tail -n 1", "Error: etcdserver: permission denied\n")
        enter(admin, "etcdctl lease timetolive $LEASE --keys", "lease … granted with TTL(7200s), …[/app/last])\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
    check_all_ran()
