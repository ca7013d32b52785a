"""renew, of certificates and of the CAs, over IPv6, with sudo and with a recent Ansible.

    renew_test.py BUILD
"""
from integration.manual.ledger import check_all_ran

from rig import FOLDER, THREE, changes_nothing, deployed, main

NEW_CA = "renew -e coracle_new_ca=true"


def certificates(site):
    def shown():
        return {site.admin.sh("openssl s_client -connect [%s]:2379 | openssl x509 -noout -serial" % host.address)
                for host in site.hosts.values()}
    with site.writer():
        before = shown()
        with site.down("etcd2"):
            site.refuses(NEW_CA, "etcd2: cannot be reached")
            site.play("renew", "done, but not etcd2")
        assert len(shown() & before) == 1
        pids = site.pids()
        site.follow("Renew certificates")
        assert not shown() & before and site.pids() == pids


def authorities(site):
    old, pids = site.admin.read(FOLDER + "/clients/app.pem"), site.pids()
    with site.writer():
        site.kill(NEW_CA, "(item=etcd1)\nchanged")
        site.follow("Renew certificates", 2, fails_with="Give every client its new files")
    new = site.admin.read(FOLDER + "/clients/app.pem")
    assert site.admitting(old) == site.admitting(new) == set(THREE)
    with site.writer():
        site.kill(NEW_CA + " -e coracle_confirm=true", "Drop the old CAs")
        site.kill(NEW_CA, "spare etcd2")
        site.play(NEW_CA)
    assert not site.admitting(old) and site.admitting(new) == set(THREE) and not site.pids() & pids
    assert site.admin.sh("cd %s; echo pki-*" % FOLDER) == "pki-1 pki-2\n"
    site.hosts["etcd1"].sh("systemctl start etcd-backup")
    assert changes_nothing(site.play("deploy"))


if __name__ == "__main__":
    main(deployed, certificates, authorities, ipv6=True, recent_ansible=True, sudo=True)
    check_all_ran()
