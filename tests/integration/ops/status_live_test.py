#!/usr/bin/env python3
"""The status page while time passes: leases end, members restart, logins are refused, and the reader moves about.

    status_live_test.py BUILD [firefox]
"""
import re
import signal
import sys

from harness.browser import Keys, open_firefox_page, open_page
from harness.client import Client, post, wait_leader
from harness.cluster import Cluster
from harness.programs import Live
from harness.waiting import wait_for

from ops_common import BIN, ETCD, ctl, enable_auth
from status_common import PASSWORD, add_user, as_root, put_all


def grant(member, *leases):
    for lease in leases:
        post(member, "lease/grant", {"ID": lease, "TTL": 3600})


def let_polls_pass(page, count):
    page.evaluate("performance.clearResourceTimings()")
    wait_for(lambda: page.evaluate("performance.getEntriesByType('resource').filter(e => e.name.includes('/data')).length") >= count,
             "the page polls", 90)


def check_locks_and_leases(page, client):
    member = client.member
    grant(member, *range(1, 9))
    for lease in range(8, 0, -1):
        client.put(b"/job/%x" % lease, lease=lease)
    page.go("locks")
    page.shows("/job 8 since .* Live")
    post(member, "lease/revoke", {"ID": 8})
    page.shows("/job 7 since")
    page.click("and 2 more")
    page.shows("Holder 7 .* 6 1 \\d+ 0{15}1 ")

    for i in range(110):
        client.put(b"/leased/%03d" % i, lease=3)
    page.go("leases")
    page.click("and 108 more")
    page.click("Next page")
    page.shows("Lease 0{15}3 .* Keys 111 (Name )?/leased/099 .* /leased/109")
    page.driver.refresh()
    page.click("Previous page")
    page.shows("Keys 111 (Name )?/job/3 /leased/000 ")
    grant(member, 9)
    post(member, "lease/revoke", {"ID": 3})
    page.shows("Lease 0{15}3 This lease has ended")

    page.go("leases")
    page.shows("0{15}9 none")
    post(member, "lease/revoke", {"ID": 9})
    page.lacks("0{15}9")


def check_age(page):
    page.click("Pause")
    page.shows(r"As of \d\d:\d\d:\d\d, [2-9] s ago")
    page.click("Resume")
    page.shows("Live$")
    page.go("space")
    page.shows(r"History .* As of \d\d:\d\d:\d\d")


def check_watch(page, cluster, client):
    member = cluster.members[0]
    page.go("keys?prefix=/w/")
    page.click("Watch")
    page.shows("Watching this prefix")
    client.put(b"/w/before")
    page.shows("1 change seen.* /w/before created")
    page.tab_to("/w/before")
    member.kill()
    page.shows("No answer .* Interrupted.* As of")
    wait_leader(cluster.members[1:])
    wait_for(lambda: ctl(client.member, "put", "/w/during", "v", status=None).strip() == "OK", "a write succeeds")
    member.start().wait_healthy()
    page.shows("Watching this prefix.* /w/during created .* /w/before created")
    page.lacks("No answer|Interrupted")
    assert page.focused() == "/w/before"
    page.driver.refresh()
    page.shows("Watching this prefix.* /w/during created .* /w/before created")

    page.click("Stop")
    lost = client.put(b"/w/lost").header.revision
    kept = client.put(b"/w/kept").header.revision
    client.compact(kept)
    wait_for(lambda: member.metric("etcd_debugging_mvcc_compact_revision") == kept, "the member has compacted")
    page.click("Watch")
    page.shows(f"gap: changes from revision {lost} to {lost} may be missing.* /w/kept created .* /w/during created")
    page.go(f"key?key=/w/before&from={lost}")
    page.shows("has been compacted")
    page.click("First page")
    page.shows("Versions .* created")


def check_places(page, client):
    def scrolled_to(y):
        wait_for(lambda: page.evaluate("Math.round(scrollY)") == y, lambda: f"{y}, not {page.evaluate('scrollY')}", 90)
    put_all(client, [b"/app/u%d" % i for i in range(11900, 12000)])
    page.go("keys?prefix=/app/u1199")
    page.shows("u11990 .* u11999 ")
    page.go("keys?prefix=/app/")
    page.shows("u11900 .* 100 keys under")
    page.evaluate("scrollTo(0, 1500)")
    page.click("u11950")
    page.shows("Values are hidden.* created")
    scrolled_to(0)
    page.driver.back()
    scrolled_to(1500)
    page.driver.refresh()
    scrolled_to(1500)

    start = b"/long/" + b"k" * 1018
    for tail in b"", b"k" * 4900 + b"end", b"z" * 20000:
        client.put(start + tail, b"%d more" % len(tail))
    page.go("keys?prefix=/long/")
    page.click("k" * 1018 + "…")
    page.shows("Too long for a browser")
    page.click("k" * 1024 + "…" + "k" * 29 + "end")
    page.click("Show the value")
    page.shows("4903 more")


def check_logins(page, member):
    def change_password(user):
        as_root(member, "user", "passwd", user, "--interactive=false", input="another")
    for user in "ann", "bob":
        add_user(member, user, [("READ", b"/app/", b"/app0")])
    enable_auth(member, PASSWORD)
    dashboard = Live(BIN / "etcdctl", member.client, ["dashboard", "--command-timeout=60s", "--user=ann:" + PASSWORD])
    page.driver.get(wait_for(lambda: re.fullmatch(r"(http.*)\n", dashboard.text()), dashboard.errors)[1] + "#/keys?prefix=/w/")
    page.click("Watch")
    page.shows("Signed in as ann .* Interrupted. You may read no key here")
    as_root(member, "role", "grant-permission", "ann-0", "read", "--prefix", "/w/")
    page.shows("Watching this prefix.* kept ")
    page.click("Switch user")
    page.click("Cancel")
    page.shows("Signed in as ann")

    page.click("Switch user")
    page.sign_in("bob", PASSWORD)
    page.shows("Signed in as bob")
    page.press(Keys.SPACE)
    assert "Resume" not in page.text()
    change_password("bob")
    page.shows("no longer accepts the earlier login.* Go on as ann")
    let_polls_pass(page, 2)
    assert "Signed in" not in page.text()
    page.click("Go on as ann")
    page.shows("Signed in as ann")
    change_password("ann")
    page.shows("no longer accepts the earlier login")
    page.sign_in("ann", "another")
    page.shows("Signed in as ann")
    page.click("Pause")
    as_root(member, "user", "passwd", "ann", "--interactive=false", input="a-third")
    page.go("leases")
    page.shows("no longer accepts the earlier login")
    dashboard.end(signal.SIGINT)


def main():
    cluster = Cluster(ETCD, 3, flags=["--bcrypt-cost=4"])
    shown, other, _ = cluster.members
    with (open_firefox_page if sys.argv[2:] == ["firefox"] else open_page)() as page, cluster, Client(other) as client:
        page.driver.get(f"http://{shown.client}/status/")
        page.shows("Latest events")
        check_locks_and_leases(page, client)
        check_age(page)
        check_watch(page, cluster, client)
        check_places(page, client)
        assert page.errors() == []
        check_logins(page, shown)
        assert page.errors() == []


if __name__ == "__main__":
    main()
