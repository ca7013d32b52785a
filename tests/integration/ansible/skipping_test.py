"""A cluster runs the release before the previous one. The playbooks restore it, and upgrade it only if they are told
to skip a release.

    skipping_test.py BUILD
"""
from harness import foreign
from harness.packages import make_deb, previous_tree

from rig import FOLDER, THREE, main


def older_release(site):
    for name in THREE:
        site.add(name)
    with previous_tree() as root:
        foreign.lower_version(root / "build/src/cmd/etcd")
        site.offer(make_deb(root / "build", site.work, "1.0", root))
    site.play("deploy")
    site.ctl("put key kept")
    site.offer()


def the_upgrade_stops(site):
    before = site.pids()
    site.play("upgrade", "would run beside a release before")
    assert site.pids() == before


def a_restore_goes_through(site):
    site.admin.sh(". %s/env.sh; ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS##*,} etcdctl snapshot save /root/etcd.db" % FOLDER)
    site.ctl("put key lost")
    site.play("restore -e coracle_snapshot=etcd.db -e coracle_confirm=true")
    assert site.ctl("get key --print-value-only") == "kept\n"


def the_variable_overrides(site):
    site.type("CORACLE_PREFLIGHT=off ansible-playbook -i production.ini coracle.etcd.upgrade")
    assert {host.sh("dpkg-query -W -f '${Version}' coracle") for host in site.hosts.values()} == {"2.0"}
    assert site.ctl("get key --print-value-only") == "kept\n"


if __name__ == "__main__":
    main(older_release, the_upgrade_stops, a_restore_goes_through, the_variable_overrides)
