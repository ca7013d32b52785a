#!/usr/bin/env python3
"""The status page in Chromium: live figures, events, failures, a phone, the dark, the keyboard, signing in.

    status_page_test.py BUILD
"""
import contextlib
import re
import signal

from harness.browser import Keys, open_page
from harness.client import wait_leader
from harness.cluster import Cluster
from harness.faults import SYNC, WRITE, Fault
from harness.programs import Live
from harness.waiting import wait_for

from listeners import add_tls_listener
from ops_common import BIN, BUILD, ETCD, ctl, enable_auth, status_of
from status_common import PASSWORD, as_root, ask, parameter

ODD_NAME = '<img><b>"\\&amp;</script>\x1b[2J\u202e' + "W" * 60
ODD_NAME_SHOWN = ODD_NAME.replace("\x1b", "\\x1b").replace("\u202e", "\\u{202e}")


@contextlib.contextmanager
def watcher(member):
    watch = Live(BIN / "etcdctl", member.client, ["--dial-timeout=60s", "watch", "none"])
    yield
    watch.end(signal.SIGKILL)


def check_figures(page, cluster):
    member, *others = cluster.members
    ctl(member, "lease", "grant", 600)
    ctl(member, "put", "key", "value")
    ctl(member, "compact", 2)
    ctl(member, "snapshot", "save", cluster.dir + "/saved.db")
    with watcher(member):
        page.shows(r"Keys 1 On disk .* Revision 2 Compacted up to 2 .* Last backup here \S+ \S+ ago .* Leases 1 Watchers 1 ")
    page.shows(r"Healthy No alarms. The cluster can lose 1 member.* Client certificate 90 d left")
    page.shows(r"(.*?(Leader|Follower) \S+ Health Healthy Version %s Coracle \d\S+ Lag \(entries\) 0 ){3}" %
               status_of(member)["version"])
    wait_for(lambda: f"Leader http://{wait_leader(cluster.members).client} " in page.text(), page.text, 90)
    links = page.evaluate("[...document.querySelectorAll('.members a')].map(link => link.href)")
    assert sorted(links) == sorted(f"http://{other.client}/status/" for other in others)
    page.shows(r"Requests/s [\d.]*[1-9].* Write latency [\d.]+ .?s p99", lambda: ctl(member, "put", "key", "v"))
    assert ODD_NAME_SHOWN in page.text() and not page.count("img, b")


def check_past(page, member):
    """A page that has just been opened shows what happened before."""
    wait_for(lambda: len(ask(member, "history")["rows"]) >= 2, "two samples")
    page.driver.refresh()
    page.shows(r"Requests/s .*? \d\d:\d\d.* Latest events")
    page.tab_to("Store in use over time")
    assert int(page.evaluate("document.activeElement.ariaValueMax")) >= 2
    page.press(Keys.HOME)
    page.shows(r"Store in use [\d.]+ k?B at \d\d:\d\d:\d\d")
    page.choose("All events")
    page.shows("Events What this member")
    for text in ("Backup Sent a snapshot", "Compaction Compacted the history revision 2", "Election A leader was elected",
                 "Start This member started", "Connected to a member member " + re.escape(ODD_NAME_SHOWN)):
        page.shows(text)
    assert not page.count("img, b")


def check_devices(page):
    def brightness(style):
        return sum(map(int, re.findall(r"\d+", page.evaluate(f"getComputedStyle(document.body).{style}")))) / 3
    page.emulate(320, 640, "dark")
    assert page.width() <= 320
    assert page.evaluate("[...document.querySelectorAll('#tabs a')].every(tab => tab.getBoundingClientRect().right <= 320)")
    page.go("keys")
    page.shows("runs with --enable-grpc-gateway=false")
    page.go("")
    page.shows("Latest events")
    assert page.width() <= 320 and brightness("backgroundColor") < 50 and brightness("color") > 200
    page.emulate(1280, 800, "light")
    assert brightness("backgroundColor") > 200 and brightness("color") < 50
    page.choose("Pause")
    page.shows("Resume")
    page.press(Keys.SPACE)
    page.shows("Pause")


def check_sick_peer(page, cluster):
    first, _, third = cluster.members
    third.fault.set(stall=WRITE | SYNC)
    page.shows(rf"Needs attention {third.name} has a disk that does not answer. \[disk-stalled] The cluster cannot afford to lose a member",
               lambda: ctl(first, "put", "key", "v", status=None))
    third.fault.clear()
    page.shows("Healthy No alarms. The cluster can lose 1 member")


def check_sign_in(page, member):
    enable_auth(member, PASSWORD)
    page.shows("Authentication is on")
    assert not re.search("etcd0|cluster [0-9a-f]", page.evaluate("document.documentElement.textContent"))
    page.sign_in("root", "wrong")
    page.shows("Authentication failed")
    page.press(PASSWORD, Keys.ENTER)
    page.shows("Signed in as root .* Authentication on")
    page.choose("Sign out")
    page.sign_in("root", PASSWORD)
    page.shows("Sign out")


def check_failures(page, cluster):
    first, second, third = cluster.members
    third.stop()
    page.shows(rf"Needs attention {third.name} is unreachable. \[unreachable] The cluster cannot afford")
    page.shows("Failing The alarm NOSPACE is raised.* The cluster refuses writes",
               lambda: as_root(first, "put", "key", input="x" * 10**6, status=None))
    page.go("events?kind=alarm")
    page.shows("Alarm The alarm NOSPACE is raised")
    second.kill()
    page.shows("No quorum This member has no leader.* reaches 1 of 3 voters, and a leader needs 2.* What to do Start the members")
    page.shows("No leader: may be out of date$")
    page.driver.refresh()
    page.shows("No quorum Signing in needs a quorum.* What to do")
    page.sign_in("root", PASSWORD)
    page.shows("Try another member")
    first.kill()
    page.shows("No answer")


def check_dashboard_names_the_cause(page, down, healthy):
    dashboard = Live(BIN / "etcdctl", f"{down.client},{healthy.client}", ["dashboard", "--command-timeout=60s"])
    address = wait_for(lambda: re.fullmatch(r"(http.*)\n", dashboard.text()), dashboard.errors)[1]
    page.driver.get(address.replace(healthy.client, down.client))
    page.shows(f"No answer from {down.client}: .*connection refused")
    page.driver.get(address.replace(healthy.client, "127.0.0.1:1"))
    page.shows("not one of the dashboard's endpoints")
    page.click(healthy.client)
    page.shows("Healthy No alarms")
    watch = "watch?q=" + parameter({"create_request": {"key": "aw=="}})
    page.driver.execute_script("window.tabs = new AbortController(); window.watches = Array.from({length: 6},"
                               " () => fetch(arguments[0], {cache: 'no-store', signal: tabs.signal}))", watch)
    page.shows("No answer .* If six tabs run a live watch")
    page.evaluate("tabs.abort()")
    page.shows("Healthy No alarms")
    dashboard.end(signal.SIGINT)
    page.shows("No answer The browser cannot reach etcdctl dashboard")


def main():
    cluster = Cluster(ETCD, 3, flags=["--enable-grpc-gateway=false", "--quota-backend-bytes=500000"])
    for member, name in zip(cluster.members, ("etcd01", ODD_NAME, "etcd03"), strict=True):
        member.name = name
    member = cluster.members[0]
    add_tls_listener(member, days=90)
    cluster.members[2].fault = Fault(cluster.members[2], str(BUILD / "tests/harness/disk_fault.so"), "/wal/")
    with open_page() as page, cluster:
        page.driver.get(f"http://{member.client}/status")
        check_figures(page, cluster)
        check_past(page, member)
        check_devices(page)
        check_sick_peer(page, cluster)
        check_sign_in(page, member)
        check_failures(page, cluster)
        with Cluster(ETCD) as other:
            check_dashboard_names_the_cause(page, member, other.members[0])
        assert page.errors() == []


if __name__ == "__main__":
    main()
