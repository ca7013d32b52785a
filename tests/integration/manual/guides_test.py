"""Sets up docs/deploying/production.md, and runs the examples of the other operating pages on its hosts.

    guides_test.py BUILD
"""
import os
import shutil
import sys
import tempfile

from harness.packages import make_deb
from harness.programs import need, run

from ledger import blocks, check_all_ran
from reader import PASSWORD, copy, enter, installed, serving

AS_APP = "ETCDCTL_CERT=pki/app.crt ETCDCTL_KEY=pki/app.key etcdctl "
CURL = "curl -s --cacert pki/ca.crt --cert pki/%s.crt --key pki/%s.key "


def at(host):
    return "ETCDCTL_ENDPOINTS=https://%s:2379 etcdctl " % host.address


def looking(reader):
    for page in "etcdctl.md", "doctor.md", "troubleshooting.md", "top-and-du.md":
        reader.follow(page)
    enter(reader.admin, CURL % ("app", "app") + "-f https://192.168.0.11:2379/status/data")
    reader.follow("monitoring.md", "Health checks: liveness and readiness probes")
    reader.follow("maintenance.md", "Defragmentation")


def users(reader):
    reader.follow("security.md", "Restrict a team to a key prefix", "Create a read-only user",
                  "Create a user for the Kubernetes API server", "Create a client certificate without a common name")
    enter(reader.admin, "KEY=/app/token; etcdctl put $KEY LeakedToken", "OK\n")
    reader.follow("security.md", "Remove a leaked secret")
    for host in reader.members:
        enter(host, "grep -rl LeakedToken /var/lib/etcd | grep -o 'member/[a-z]*' | sort -u", "member/wal\n")
    reader.follow("json-api.md")
    enter(reader.admin, "etcdctl get /app/greeting --print-value-only", "hello\n")
    enter(reader.admin, CURL % ("root", "root") + "$API/kv/range -d {}", "CommonName of client …\n")
    enter(reader.admin, "curl -s $TLS -H 'Authorization: ended.1' $API/kv/range -d '{\"key\":\"YQ==\"}' -o /dev/null "
          "-w %{http_code}", "401")


def proxies(reader):
    (gateway, _), (grpc_proxy, _) = blocks("proxies.md")
    with serving(reader.admin, gateway):
        enter(reader.admin, "ETCDCTL_ENDPOINTS=https://127.0.0.1:23790 etcdctl put a b", "OK\n", repeat=True)
    with serving(reader.admin, grpc_proxy):
        enter(reader.admin, "ETCDCTL_ENDPOINTS=http://127.0.0.1:23790 etcdctl --user 'root:%s' put a b" % PASSWORD,
              "OK\n", repeat=True)


def inside_a_member(reader):
    host = reader.members[0]
    host.sh("cp /etc/etcd/etcd.conf /root")
    enter(reader.admin, "PATH=$PATH:" + os.path.dirname(shutil.which("go")))
    enable, profile, trace = blocks("profiles-and-traces.md")
    reader.run(enable)
    assert "Type: cpu" in reader.run(profile)[0]
    reader.run(trace)
    reader.follow("logs.md", "Log rotation")
    reader.follow("json-api.md", "Log in")
    reader.follow("logs.md", "Change the log level at runtime")
    enter(host, "grep 'set log level' /var/log/etcd/etcd.log", repeat=True)
    host.sh("cp /root/etcd.conf /etc/etcd; systemctl restart etcd")


def add_and_remove(reader):
    host = reader.hosts["etcd4"]
    pack, start, add = blocks("members.md", "Add a member")
    reader.run(pack)
    copy(reader.admin, "/root/etcd4.tar", host)
    reader.run(blocks("production.md", "Distribute the certificates")[1], [host])
    reader.follow("production.md", "Configure", hosts=[host])
    for block in start, add:
        reader.run(block)
    enter(reader.admin, at(host) + "get /app/config --print-value-only", "blue\n", repeat=True)
    reader.follow("members.md", "Replace a member")
    remove(reader, host)
    host.sh("rm -r /var/lib/etcd/member")
    reader.follow("members.md", "Read replicas")
    enter(reader.admin, at(host) + "get /app/config --print-value-only", "blue\n", repeat=True)
    remove(reader, host)


def remove(reader, host):
    reader.follow("members.md", "Remove a member")
    enter(host, "systemctl show etcd -p ActiveState --value", "inactive\n", repeat=True)


def backups(reader):
    reader.follow("backup.md", "Nightly backups", "Take a snapshot manually", "Inspect a snapshot")
    enter(reader.admin, "etcdctl put /app/config later")
    for host in reader.members:
        copy(reader.admin, "/root/etcd.db", host, "/backups/etcd.db")
    reader.follow("backup.md", "Restore by hand")
    for host in reader.members:
        enter(reader.admin, at(host) + "get /app/config --print-value-only", "blue\n", repeat=True)


def upgrade(reader, build):
    """The new package has the same programs under a higher version."""
    prepare, install, check = blocks("upgrade.md")
    reader.run(prepare)
    with tempfile.TemporaryDirectory() as work:
        deb = make_deb(build, work, "1.1")
        for host, following in zip(reader.members, ("etcd2", "etcd3", "etcd1"), strict=True):
            before = host.main_pid()
            host.sh("rm /root/coracle_*.deb")
            shutil.copy(deb, host.outside("/root"))
            reader.run(install, [host])
            reader.run((check[0].replace("etcd2", following), check[1]))
            assert host.main_pid() != before


def certificates(reader):
    """A restart after each step makes the members shake hands again."""
    for heading in "Renew certificates before they expire", "Revoke a certificate":
        reader.follow("security.md", heading)
        reader.hand_out_certificates()
    enter(reader.admin, "! " + CURL % ("app", "app") + "https://192.168.0.11:2379/version", repeat=True)
    for block, host in zip(blocks("security.md", "Rotate the CAs"), reader.members, strict=True):
        reader.run(block)
        reader.hand_out_certificates()
        host.sh("systemctl restart etcd")
        reader.follow("production.md", "Verify the cluster")
    enter(reader.admin, AS_APP + "get /app/config --print-value-only", "blue\n")
    enter(reader.admin, "! curl --cacert pki/ca.crt --cert pki.old/nameless.crt --key pki.old/nameless.key "
          "https://192.168.0.11:2379/version")


def new_address(reader):
    host = reader.hosts["etcd3"]
    stop, update, start, check = blocks("members.md", "Change a member's IP address")
    reader.run(stop)
    reader.run(update)
    reader.hand_out_certificates()
    host.sh("ip addr flush dev eth0; ip addr add 192.168.0.23/24 dev eth0")
    reader.run(start)
    reader.run(check)
    host.sh("systemctl start etcd-backup")


def downgrade(reader):
    reader.follow("migration.md", "Downgrade the cluster version to etcd 3.6")
    enter(reader.admin, CURL % ("root", "root") + "https://192.168.0.11:2379/version", '…"etcdcluster":"3.6.0"…',
          repeat=True)


def quota(reader):
    host = reader.members[0]
    host.sh("sed -i /AT_QUOTA/d /etc/etcd/etcd.conf")  # or the member could lift the alarm before the reader does
    host.sh("echo ETCD_QUOTA_BACKEND_BYTES=5000000 >>/etc/etcd/etcd.conf; systemctl restart etcd")
    enter(reader.admin, "head -c 1000000 /dev/zero | %s put large 2>&1 | grep 'space exceeded'" % at(host), repeat=True)
    enter(reader.admin, "etcdctl alarm list | grep NOSPACE", repeat=True)
    reader.follow("maintenance.md", "Space quota and the NOSPACE alarm")
    enter(reader.admin, "etcdctl put large small", "OK\n")


def main(build):
    need("go", "openssl")
    run("go", "tool", "-n", "pprof", timeout_s=1200)  # Go builds it once, into a cache that the hosts then find
    with installed(build, admin="192.168.0.10", etcd4="192.168.0.14") as reader:
        reader.hosts["etcd3"].sh("mount -t tmpfs -o mode=700,uid=etcd disk /var/lib/etcd; mkdir /var/lib/etcd/lost+found")
        reader.set_up_production()
        for step in looking, users, proxies, inside_a_member, add_and_remove, backups:
            step(reader)
        upgrade(reader, build)
        for step in certificates, downgrade, new_address, quota:
            step(reader)


if __name__ == "__main__":
    main(*sys.argv[1:])
    check_all_ran()
