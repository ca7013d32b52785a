#!/usr/bin/env python3
"""The status page stays open while its cluster is restored twice from one file, and then forced to start.

    status_restore_test.py BUILD
"""
import re

from harness.browser import open_page
from harness.client import Client, post
from harness.cluster import Cluster
from harness.origins import restore
from harness.snapshots import Tools
from harness.waiting import wait_for

from ops_common import BIN, ETCD, ctl
from status_common import ask, dial, fetch

TOOLS = Tools(ETCD, str(BIN / "etcdctl"), str(BIN / "etcdutl"))
NOTICE = "history has changed"
STICKING_OUT = """[...document.querySelectorAll("#view .card :is(button, a, td, dd)")]
    .filter(e => e.getBoundingClientRect().right > e.closest(".card").getBoundingClientRect().right).map(e => e.textContent)"""


def put(member, value):
    with Client(member) as client:
        return client.put(b"/k", value, wait=True).header.revision


def show_a_change(page, member, value):
    revision = put(member, value.encode())
    page.shows(f"Watching this key.* /k changed .* {revision} ")
    page.click(f"Value at revision {revision}")
    page.shows(value)
    return revision


def shows_only_the_new_history(page, value, revision):
    page.shows(f"{NOTICE}.* Values are hidden .* See changes to this key .* Versions .* created .* Live$")
    assert value not in page.text() and "gap" not in page.text(), page.text()
    assert str(revision) not in page.evaluate("location.hash")


def check_restores(page, member, snapshot):
    for value in "first-discarded", "second-discarded":
        page.click("Watch")
        page.shows("Watching this key")
        revision = show_a_change(page, member, value)
        old_history = ask(member, "data")["history_id"]
        member.stop()
        restore(TOOLS, snapshot, member)
        member.start().wait_healthy()
        shows_only_the_new_history(page, value, revision)
        assert not re.search("changed .*created", page.text().partition("Versions")[2])
        assert fetch(dial(member), "versions", key=b"/k", history=old_history)[0] == 409
        page.click("Dismiss")
        page.lacks(NOTICE)


def check_restart_and_forced_start(page, member):
    page.click("Watch")
    page.shows("Watching this key")
    show_a_change(page, member, "survives")
    member.stop()
    member.start().wait_healthy()
    revision = show_a_change(page, member, "before-forcing")
    assert NOTICE not in page.text() and "2 changes seen" in page.text(), "a restart ends no history"
    member.stop()
    member.flags = [*member.flags, "--force-new-cluster"]
    member.start().wait_healthy()
    page.shows(f"{NOTICE}.* Values are hidden .* Live$")
    assert "changes seen" not in page.text() and str(revision) not in page.evaluate("location.hash")


def check_long_revisions(page, member, snapshot):
    member.stop()
    member.flags = [flag for flag in member.flags if flag != "--force-new-cluster"]
    restore(TOOLS, snapshot, member, "--bump-revision=%d" % 10**18, "--mark-compacted")
    member.start().wait_healthy()
    revisions = [put(member, b"long") for _ in range(3)]
    page.click(f"Value at revision {revisions[1]}")
    for route, words in (None, f"Compare with {revisions[1]}"), ("keys", str(revisions[2])), ("", "Latest events"):
        if route is not None:
            page.go(route)
        page.shows(words)
        for width in 1100, 820, 360:
            page.emulate(width, 900, "light")
            assert page.evaluate(STICKING_OUT) == [] and page.width() <= width, (route, width, page.evaluate(STICKING_OUT))


def check_figures(page, member):
    figures = page.driver.execute_async_script("""import("./web/format.js").then(({bytes, duration}) =>
        arguments[0]([bytes(999600), bytes(999400), bytes(0), duration(3599), duration(3540), duration(0.9999)].join()))""")
    assert figures.replace("\u00a0", " ") == "1 MB,999 kB,0 B,1 h,59 min,1 s", figures
    post(member, "lease/grant", {"ID": -5, "TTL": 3600})
    page.go("leases")
    page.shows(f" {ctl(member, 'lease', 'list').split()[-1]} none")


def check_pause(page, member):
    page.go("keys?prefix=/")
    page.click("Watch")
    page.shows("Watching this prefix")
    page.click("Pause")
    page.shows("Paused")
    wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 0, "the watch has left the member")
    put(member, b"in the pause")
    page.click("Resume")
    page.shows("1 change seen.* /k changed")


def main():
    with open_page() as page, Cluster(ETCD) as cluster, cluster.logs_on_failure():
        member = cluster.members[0]
        put(member, b"saved")
        snapshot = TOOLS.save(member, cluster.dir + "/snapshot.db")
        page.driver.get(f"http://{member.client}/status/#/key?key=/k")
        check_restores(page, member, snapshot)
        check_restart_and_forced_start(page, member)
        check_long_revisions(page, member, snapshot)
        check_figures(page, member)
        check_pause(page, member)
        assert page.errors() == []


if __name__ == "__main__":
    main()
