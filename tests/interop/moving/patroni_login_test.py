"""Debian's own etcd and Patroni, with TLS and a password, migrate by the manual. Every client then restarts.

    patroni_login_test.py BUILD SUITE [ROOT]     ROOT keeps the system for the next run
"""
import glob
import json
import os
import shutil
import sys
import tempfile

from harness import foreign
from harness.hosts import Network
from harness.packages import make_deb
from harness.programs import need, run
from harness.waiting import wait_for
from integration.article.fresh_debian import bootstrap
from integration.manual import ledger

from moving import eventually

BUILD, SUITE = os.path.abspath(sys.argv[1]), sys.argv[2]
ADDRESSES = {"etcd%d" % n: "192.168.0.1%d" % n for n in (1, 2, 3)}
LEADS = "the leader with the lock"
PACKAGES = ("etcd-server", "etcd-client", "patroni", "python3-etcd", "postgresql")
SETTINGS = """ETCD_NAME={name}
ETCD_INITIAL_CLUSTER={cluster}
ETCD_LISTEN_CLIENT_URLS=https://{address}:2379
ETCD_ADVERTISE_CLIENT_URLS=https://{address}:2379
ETCD_LISTEN_PEER_URLS=https://{address}:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://{address}:2380
ETCD_CERT_FILE=/etc/pki-etcd/{name}.crt
ETCD_KEY_FILE=/etc/pki-etcd/{name}.key
ETCD_PEER_CERT_FILE=/etc/pki-etcd/{name}-peer.crt
ETCD_PEER_KEY_FILE=/etc/pki-etcd/{name}-peer.key
ETCD_PEER_TRUSTED_CA_FILE=/etc/pki-etcd/peer-ca.crt
ETCD_PEER_CLIENT_CERT_AUTH=true
ETCD_CLUSTER_VERSION_MAX={minor}
"""
USERS = """set -e
etcdctl user add root:secret; etcdctl user grant-role root root
etcdctl user add patroni:one; etcdctl role add patroni; etcdctl user grant-role patroni patroni
etcdctl role grant-permission --prefix patroni readwrite /service/
etcdctl auth enable
"""
CLIENT = {"ETCDCTL_CACERT": "/etc/pki-etcd/ca.crt",
          "ETCDCTL_ENDPOINTS": ",".join("https://%s:2379" % address for address in ADDRESSES.values())}
ROOT = CLIENT | {"ETCDCTL_USER": "root:secret"}


def add_host(network, work, name, address):
    host = network.host(name, address)
    host.write("/etc/hosts", "127.0.0.1 localhost %s\n" % name)
    host.write("/etc/apt/apt.conf.d/no-mirror", 'APT::Install-Recommends "false";\n')
    shutil.copytree(work + "/pki", host.outside("/etc/pki-etcd"))
    host.sh("chown -R etcd /etc/pki-etcd; chmod a+rX /etc/pki-etcd /etc/pki-etcd/ca.crt")
    return host


def start_etcd(members):
    cluster = ",".join("%s=https://%s:2380" % pair for pair in ADDRESSES.items())
    for host in members:
        minor = host.sh("etcd --version").split()[2][:3]
        host.write("/etc/default/etcd", SETTINGS.format(name=host.name, address=host.address, cluster=cluster, minor=minor))
        host.sh("systemctl enable etcd; systemctl start --no-block etcd")
    eventually(lambda: members[0].sh("etcdctl endpoint health", **CLIENT))
    members[0].sh(USERS, **CLIENT)


def start_patroni(host):
    programs, = glob.glob(host.outside("/usr/lib/postgresql/*/bin"))
    host.write("/etc/patroni/config.yml", json.dumps({
        "scope": "shop", "name": "pg", "watchdog": {"mode": "off"},
        "etcd3": {"hosts": [address + ":2379" for address in ADDRESSES.values()], "protocol": "https",
                  "cacert": CLIENT["ETCDCTL_CACERT"], "username": "patroni", "password": "one"},
        "restapi": {"listen": "127.0.0.1:8008", "connect_address": host.address + ":8008"},
        "bootstrap": {"dcs": {"ttl": 30, "loop_wait": 2, "retry_timeout": 10}, "initdb": ["no-sync"]},
        "postgresql": {"listen": "127.0.0.1:5433", "connect_address": host.address + ":5433",
                       "data_dir": "/var/lib/postgresql/shop", "bin_dir": programs.removeprefix(host.outside("")),
                       "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "copy"}}}}))
    host.sh("systemctl start patroni")


def upgrade_patroni(host):
    """Its libraries stay Debian's."""
    host.sh("systemctl stop patroni; rm -r /usr/lib/python3/dist-packages/patroni")
    shutil.copytree(foreign.program("patroni-4.1.1") + "/patroni", host.outside("/usr/lib/python3/dist-packages/patroni"))
    host.sh("systemctl start patroni")


def patronis_log(host):
    return host.sh("journalctl -u patroni -o cat --no-pager -q")


def keep_leading(host):
    wanted = patronis_log(host).count(LEADS) + 3
    wait_for(lambda: patronis_log(host).count(LEADS) >= wanted, lambda: patronis_log(host)[-4000:], 240)


def sql(host, statement):
    return host.sh("psql -h 127.0.0.1 -p 5433 -U postgres -XAtqc '%s'" % statement).strip()


def migrate(members, database, package):
    started = sql(database, "select pg_postmaster_start_time()")
    commands = ledger.blocks("migration.md", "Migrate or roll back a Debian host")[0][0]
    for host, following in zip(members, members[1:] + members[:1]):
        shutil.copy(package, host.outside("/root"))
        said = host.sh("set -e; cd; exec 2>&1\n" + commands, **ROOT)
        assert "Upgrade Patroni first" in said and "Coracle" in host.sh("/proc/%d/exe --version" % host.main_pid()), said
        host.sh("etcdctl member can-stop %s --wait-timeout=2m" % following.name, **ROOT)
        keep_leading(database)
        assert sql(database, "select pg_postmaster_start_time()") == started, "\n".join(
            [patronis_log(database), *(member.sh("journalctl -u etcd -o cat --no-pager -q -n 100") for member in members)])


def main(work):
    need("debootstrap", "apt-get")
    root = sys.argv[3] if sys.argv[3:] else work + "/root"
    package = make_deb(BUILD, work, "1.0")
    if not os.path.exists(root):
        bootstrap(SUITE, root, *PACKAGES)
    # The hosts reach no mirror.
    libraries = run("dpkg-deb", "--field", package, "Depends").stdout.strip()
    run("chroot", root, "apt-get", "satisfy", "-y", "--no-install-recommends", libraries, timeout_s=600)
    run(BUILD + "/src/cmd/etcdutl", "cert", "create", work + "/pki", *map("=".join, ADDRESSES.items()))
    with Network(system=root) as network:
        members = [add_host(network, work, name, address) for name, address in ADDRESSES.items()]
        database = add_host(network, work, "database", "192.168.0.20")
        print(database.sh("etcd --version | head -n 1; patroni --version"), flush=True)
        start_etcd(members)
        start_patroni(database)
        keep_leading(database)
        sql(database, "create table kept as select 1 as n")
        upgrade_patroni(database)
        keep_leading(database)
        migrate(members, database, package)
        database.sh("systemctl restart patroni")
        keep_leading(database)
        assert sql(database, "insert into kept values (2); select sum(n) from kept") == "3"
        assert "Leader" in database.sh("patronictl -c /etc/patroni/config.yml list")
        assert database.sh("etcdctl --user patroni:one get /service/shop/leader --print-value-only", **CLIENT) == "pg\n"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-patroni-") as scratch:
        main(scratch)
