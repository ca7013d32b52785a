"""upgrade from the release before, with its own packaging, and then the other playbooks on that cluster. etcd3 has dnf in
place of apt, and takes RPMs.

    upgrade_test.py BUILD
"""
import json
import shutil

from harness import foreign
from harness.packages import ROOT
from harness.programs import run
from integration.manual.ledger import check_all_ran

from rig import FOLDER, THREE, changes_nothing, main
from rpms import offer_rpms, take_rpms


def hosts(site):
    for name in THREE:
        site.add(name)
    take_rpms(site.hosts["etcd3"])


def old_release(site):
    old = site.work / "old"
    shutil.copytree(foreign.program("coracle-14e6a3c"), old / "build/src/cmd")
    run("sh", "-c", 'git -C "$0" archive 14e6a3c | tar -xC "$1"', ROOT, old)
    (old / "build/third_party/llhttp").mkdir(parents=True)
    (old / "build/third_party/llhttp/libllhttp.a").touch()  # by which the packaging knows to ship that licence
    (old / ".deps").symlink_to(ROOT / ".deps")
    run(old / "scripts/package-deb.sh", old, "build", "1.0", environment={"DPKG_DEB_COMPRESSOR_LEVEL": "0"}, timeout_s=900)
    site.offer(next(old.glob("*.deb")))
    shutil.copy("/bin/true", old / "readelf")  # that script wants static programs, but these hosts have the libraries
    site.offer(run(old / "scripts/package-rpm.sh", old, "build", "1.0", timeout_s=900,
                   environment={"PATH": "%s:/usr/bin:/bin" % old}).stdout.strip())
    site.play("deploy")


def new_packages(site):
    site.offer()
    offer_rpms(site)


def upgrade(site):
    with site.writer():
        with site.down("etcd2"):
            site.refuses("upgrade", "etcd2: cannot be reached")
        before = site.pids()
        site.kill("upgrade", lambda: "Install the package on" in site.admin.read("/root/output") and site.pids() != before)
        site.follow("Upgrade")
    version = run(site.build / "src/cmd/etcd", "--version").stdout
    for host in site.hosts.values():
        assert host.sh("/proc/%d/exe --version" % host.main_pid()) == version
    site.admin.sh("etcdutl snapshot status $(ls %s/before-upgrade-*.db | head -n 1)" % FOLDER)
    assert changes_nothing(site.play("upgrade"))


def renew_grow_and_replace(site):
    first_key = site.hosts["etcd2"].read("/etc/etcd/tls/backup.pem")
    with site.writer():
        site.play("renew")
        site.add("etcd4")
        site.add("etcd5")
        site.play("deploy")
        assert len(site.admitting(first_key)) == 5
        site.lose("etcd2")
        site.add("etcd2", 22)
        site.play("replace -e coracle_member=etcd2")
    assert site.members().keys() == site.hosts.keys() and not site.admitting(first_key)


def lose_all_and_restore(site):
    written, = json.loads(site.ctl("get caller -w json"))["kvs"]
    site.admin.sh(". %s/env.sh; ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS##*,} etcdctl snapshot save /root/etcd.db" % FOLDER)
    for name in list(site.hosts):
        site.lose(name)
        site.add(name)
    site.play("restore -e coracle_snapshot=etcd.db -e coracle_confirm=true")
    assert json.loads(site.ctl("get caller -w json"))["kvs"] == [written] and len(site.members()) == 5


def emptied_host(site):
    site.hosts["etcd1"].sh("rm -r /var/lib/etcd/member")
    site.refuses("upgrade", "etcd1 has no data")


if __name__ == "__main__":
    main(hosts, old_release, new_packages, upgrade, renew_grow_and_replace, lose_all_and_restore, emptied_host)
    check_all_ran()
