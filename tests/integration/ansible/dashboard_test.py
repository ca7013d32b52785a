"""etcdctl dashboard on a member of the playbook's cluster, in Chromium on the control node, through an SSH tunnel.

    dashboard_test.py BUILD
"""
import re

from harness.browser import open_page
from harness.waiting import wait_for
from integration.manual.ledger import own_commands

from rig import FOLDER, deployed, main


def open_tunnel(site):
    """Returns the address that the dashboard has printed."""
    host = site.hosts["etcd1"]
    command, = own_commands()
    host.write("/root/dashboard", command)
    site.admin.write("/root/printed", "")
    site.admin.sh("systemd-run sh -c 'ssh -S none -L 2390:127.0.0.1:2390 %s bash -l dashboard <%s/root.password "
                  ">/root/printed 2>&1'" % (host.address, FOLDER))
    return wait_for(lambda: re.search(r"http://\S+/(?=\n)", site.admin.read("/root/printed")),
                    lambda: site.admin.read("/root/printed"))[0]


def browse(site):
    site.ctl("put /app/colour blue")
    address = open_tunnel(site)
    site.admin.lend_network()
    with open_page() as page:
        page.driver.get(address)
        page.shows("Signed in as root.* etcd1 this member")
        page.click("etcd2")
        page.shows("Signed in as root.* etcd2 this member")
        page.go("space")
        page.shows("/app/")
        page.go("keys?prefix=/app/")
        page.shows("colour")
        page.click("Watch")
        page.shows("Watching this prefix")
        site.ctl("put /app/colour red")
        page.shows("1 change seen.* /app/colour changed")
        site.hosts["etcd2"].sh("systemctl stop etcd")
        page.shows("connection refused")
        site.hosts["etcd2"].sh("systemctl start etcd")
        page.go("space")
        page.shows("/app/")
        assert not page.errors()


if __name__ == "__main__":
    main(deployed, browse)
