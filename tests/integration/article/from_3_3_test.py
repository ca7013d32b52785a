#!/usr/bin/env python3
"""The article's reader runs etcd 3.3.11 on three hosts, and then installs our RPM on one host at a time. Clients of
both APIs work meanwhile, and are held to the same checks as in a rolling restart of etcd before.

    from_3_3_test.py BUILD
"""
import http.client
import itertools
import json
import shutil
import sys
import tempfile
import threading
from pathlib import Path

from harness import centos, foreign, v2
from harness.client import b64
from harness.hosts import Network
from harness.packages import make_rpm
from harness.programs import need
from harness.waiting import wait_for

from article import DATA, Article

V2, V3 = {"ETCDCTL_API": "2"}, {"ETCDCTL_API": "3"}
BACKUP = "/backups/etcd-20231010"
# Beyond the article: a port that demands a certificate, by the setting of its time.
GUARDED = "https://127.0.0.1:2479"
CERT, KEY = "/etc/etcd/own.crt", "/etc/etcd/own.key"
GUARD = "ETCD_CERT_FILE={0}\nETCD_KEY_FILE={1}\nETCD_CA_FILE={0}\n".format(CERT, KEY)


class Writer(threading.Thread):
    """Puts a new v3 key through each member in turn."""

    def __init__(self, addresses):
        super().__init__(daemon=True)
        self.addresses, self.acknowledged, self.refusals, self.done = addresses, [], [], threading.Event()
        self.start()

    def run(self):
        for n, address in enumerate(itertools.cycle(self.addresses)):
            if self.done.wait(0.2):
                return
            connection = http.client.HTTPConnection(address, timeout=v2.PATIENCE_S)
            try:
                connection.request("POST", "/v3beta/kv/put", json.dumps({"key": b64("/w/%d" % n)}))
                answer = connection.getresponse()
                if answer.status == 200:
                    self.acknowledged.append("/w/%d" % n)
                else:
                    self.refusals.append(answer.read().decode())
            except (OSError, http.client.HTTPException):
                pass  # the member is down
            finally:
                connection.close()


def set_up(article, etcd):
    for host in article.hosts:
        centos.make_like_centos_7(host)
        centos.install_etcd(host, etcd)
    article.configure()
    for host in article.hosts:
        host.sh("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own "
                "-addext subjectAltName=IP:127.0.0.1 -out %s -keyout - >%s" % (CERT, KEY))
        settings = host.read("/etc/etcd/etcd.conf").replace('ETCD_ENABLE_V2="true"\n', GUARD)
        host.write("/etc/etcd/etcd.conf", settings.replace("127.0.0.1:2379", "127.0.0.1:2379," + GUARDED))
    article.start_together()
    article.all_say("systemctl enable etcd")
    article.wait_healthy("etcd 3.3 is healthy")
    await_version(article, "3.3")
    assert article.first.sh("etcdctl member list").count("isLeader=true") == 1
    article.first.sh("etcdctl set /old/key v2 && ETCDCTL_API=3 etcdctl put /old/key v3")
    article.first.sh("etcdctl set /old/key v2")  # etcd's backup takes the last v2 write for uncommitted
    article.first.sh("etcdctl backup --data-dir %s --backup-dir %s" % (DATA, BACKUP))


def await_version(article, version):
    for host in article.hosts:
        wait_for(lambda host=host: '"etcdcluster":"' + version in host.try_sh("curl 127.0.0.1:2379/version")[1], version)


def doors(host):
    """Its ports, and whether the guarded one lets in a stranger and the owner of a certificate."""
    ports = {line.split()[3] for line in host.sh("ss -Htlnp | grep etcd").splitlines()}
    return ports, [host.try_sh("curl -f --cacert %s %s %s/v2/keys/old/key" % (CERT, own, GUARDED))[0] == 0
                   for own in ("", "--cert %s --key %s" % (CERT, KEY))]


def roll(article, load, writer, command):
    unreached, refusals = load.unreached, len(writer.refusals)
    for host in article.hosts:
        before = doors(host)
        host.sh(command)
        load.goes_on()
        assert doors(host) == before and before[1] == [False, True], (before, doors(host))
        assert host.sh("etcdctl get /old/key", **V2) == "v2\n"
        assert host.sh("systemctl is-enabled etcd") == "enabled\n"
    assert all(map(v2.is_passing, writer.refusals)), writer.refusals
    print("%s: %d v2 writes went to another member, %d v3 writes were refused" % (
        command, load.unreached - unreached, len(writer.refusals) - refusals), flush=True)


def restore(article):
    """From the folder that etcd's tool has made."""
    article.all_say("systemctl stop etcd")
    for host in article.hosts:
        if host is not article.first:
            shutil.copytree(article.first.outside(BACKUP), host.outside(BACKUP))
        host.sh("mv /var/lib/etcd /var/lib/etcd.bak && mkdir /var/lib/etcd")
        host.sh("etcdctl restore --data-dir /var/lib/etcd --backup-dir " + BACKUP)
    article.start_together()
    article.wait_healthy("healthy after the restore")
    for host in article.hosts:
        assert host.sh("etcdctl ls -r", **V2) == "/old\n/old/key\n"


def main(build):
    need("ss", "curl", "openssl", "rpmbuild")
    etcd = foreign.etcd("3.3")
    with tempfile.TemporaryDirectory(prefix="coracle-article-") as work, Network() as network:
        make_rpm(build, work, "1.0")
        article = Article(network)
        set_up(article, etcd)
        for host, package in itertools.product(article.hosts, Path(work).glob("*.rpm")):
            shutil.copy(package, host.outside("/root"))
        article.first.lend_network()
        addresses = [host.address + ":2379" for host in article.hosts]
        load, writer = v2.Load(addresses), Writer(addresses)
        roll(article, load, writer, "systemctl restart etcd")
        roll(article, load, writer, "cd; yum install -y ./coracle-*.rpm ./etcd-*.coracle.noarch.rpm")
        await_version(article, "3.7")
        load.finish()
        writer.done.set()
        writer.join()
        for host in article.hosts:
            assert set(host.sh("etcdctl get / --prefix --keys-only", **V3).split()) >= {"/old/key", *writer.acknowledged}
        article.look()
        article.hash_kv()
        restore(article)


if __name__ == "__main__":
    main(sys.argv[1])
