#!/usr/bin/python3
"""The status page in Chromium: live figures, failures, a phone, the dark, the keyboard, signing in.

    status_page_test.py BUILD [FOLDER]      with FOLDER: makes the manual's pictures there instead
"""
import contextlib
import json
import os
import re
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from harness.client import wait_leader
from harness.cluster import Cluster, http_get
from harness.faults import SYNC, WRITE, Fault
from harness.programs import Live, need
from harness.verdict import skip
from harness.waiting import wait_for

from listeners import add_tls_listener
from ops_common import BIN, BUILD, ETCD, ctl, enable_auth, run, status_of

try:
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.common.keys import Keys
except ImportError:
    skip("python3-selenium is not installed")

ODD_NAME = '<img><b>"\\&amp;</script>' + "W" * 60
PASSWORD = 'sé"cret'


class Page:
    def __init__(self, profile):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
                     "--disable-background-networking", "--disable-component-update", "--disable-dev-shm-usage",
                     "--no-proxy-server", "--hide-scrollbars",
                     "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                     f"--user-data-dir={profile}"] + ["--no-sandbox"] * (os.geteuid() == 0):
            options.add_argument(flag)
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.close = self.driver.quit

    def evaluate(self, expression):
        return self.driver.execute_script("return " + expression)

    def text(self):
        return " ".join(self.evaluate("document.body.innerText").split())

    def shows(self, pattern, meanwhile=lambda: None):
        def matches():
            meanwhile()
            return re.search(pattern, self.text())
        wait_for(matches, lambda: f"{pattern} in {self.text()}", 90)

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def emulate(self, width, height, scheme):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def brightness(self, style):
        return sum(map(int, re.findall(r"\d+", self.evaluate(f"getComputedStyle(document.body).{style}")))) / 3


@contextlib.contextmanager
def watcher(member):
    watch = Live(BIN / "etcdctl", member.client, ["--dial-timeout=60s", "watch", "none"])
    yield
    watch.end(signal.SIGKILL)


def check_figures(page, cluster):
    member = cluster.members[0]
    ctl(member, "lease", "grant", 600)
    ctl(member, "put", "key", "value")
    ctl(member, "compact", 2)
    with watcher(member):
        page.shows(r"Keys 1 .* Revision 2 Compacted up to 2 .* Leases 1 Watchers 1 ")
    page.shows(r"Healthy No alarms. The cluster can lose 1 member.* Client certificate 90 d left")
    page.shows(r"(.*?(Leader|Follower) Healthy %s 0 ){3}" % status_of(member)["version"])
    wait_for(lambda: f"{wait_leader(cluster.members).client} Leader" in page.text(), page.text, 90)
    page.shows(r"Requests/s [\d.]*[1-9].* Write latency [\d.]+ .?s p99", lambda: ctl(member, "put", "key", "v"))
    assert page.evaluate("document.querySelectorAll('.chart .line').length") >= 2
    assert ODD_NAME in page.text() and not page.evaluate("document.querySelector('img, b')")
    assert [entry for entry in page.driver.get_log("browser") if entry["source"] != "network"] == []


def check_devices(page):
    page.emulate(320, 640, "dark")
    assert page.evaluate("document.documentElement.scrollWidth") <= 320
    assert page.brightness("backgroundColor") < 50 and page.brightness("color") > 200
    page.emulate(1280, 800, "light")
    assert page.brightness("backgroundColor") > 200 and page.brightness("color") < 50
    page.press(Keys.TAB, Keys.ENTER)
    page.shows("Resume")
    page.press(Keys.SPACE)
    page.shows("Pause")


def check_sign_in(page, member):
    enable_auth(member, PASSWORD)
    page.shows("Authentication is on")
    assert "Members" not in page.text()
    url = f"http://{member.client}/status/data"
    assert http_get(url, 30)[0] == 401
    assert run("curl", "-si", "-H", "Authorization: madeupmadeupmade.1", url).stdout.startswith("HTTP/1.1 401")
    page.press("root", Keys.TAB, "wrong", Keys.ENTER)
    page.shows("authentication failed")
    page.press(PASSWORD, Keys.ENTER)
    page.shows("Sign out .* Authentication on")
    page.press(Keys.TAB, Keys.ENTER)
    page.shows("Authentication is on")
    page.press("root", Keys.TAB, PASSWORD, Keys.ENTER)
    page.shows("Sign out")


def check_sick_peer(page, cluster):
    first, _, third = cluster.members
    third.fault.set(stall=WRITE | SYNC)
    page.shows(f"Needs attention The disk of {third.name} does not answer. The cluster cannot afford to lose a member",
               lambda: ctl(first, "put", "key", "v", status=None))
    third.fault.clear()
    page.shows("Healthy No alarms. The cluster can lose 1 member")


def check_failures(page, cluster):
    first, second, third = cluster.members
    third.stop()
    page.shows(f"Needs attention {third.name} is unreachable from this member. The cluster cannot afford")
    page.shows(f"Alarm NOSPACE on {first.name}",
               lambda: ctl(first, "--user", f"root:{PASSWORD}", "put", "key", input="x" * 10**6, status=None))
    second.kill()
    page.shows("Failing This member has no leader.* no majority of healthy members")
    page.driver.refresh()
    page.shows("Authentication is on")
    page.press("root", Keys.TAB, PASSWORD, Keys.ENTER)
    page.shows("Signing in needs a quorum")
    first.kill()
    page.shows("No answer")


def make_pictures(page, cluster, folder):
    member = cluster.members[0]
    ctl(member, "lease", "grant", 600)
    with watcher(member):
        for rate in (600, 900, 1500, 1200, 2000, 1700, 1000, 1400, 1800):
            ctl(member, "compact", status_of(member)["header"]["revision"])
            run(BIN / "etcd-bench", f"--endpoints={member.client}", "--kind=mixed", f"--rate={rate}",
                "--duration=3", "--connections=4", "--value-bytes=2048")
        page.emulate(1280, 940, "light")
        page.driver.save_screenshot(str(folder / "status.png"))
    cluster.members[2].stop()
    page.shows("Needs attention")
    page.emulate(390, 1020, "dark")
    page.driver.save_screenshot(str(folder / "status-phone.png"))


def main():
    need("chromium", "chromedriver")
    pictures = Path(sys.argv[2]) if len(sys.argv) > 2 else None
    quota = 10**8 if pictures else 500000
    cluster = Cluster(ETCD, 3, flags=["--enable-grpc-gateway=false", f"--quota-backend-bytes={quota}"])
    for member, name in zip(cluster.members, ("etcd01", "etcd02" if pictures else ODD_NAME, "etcd03"), strict=True):
        member.name = name
    member = cluster.members[0]
    add_tls_listener(member, days=90)
    cluster.members[2].fault = Fault(cluster.members[2], str(BUILD / "tests/harness/disk_fault.so"), "/wal/")
    with (cluster, tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile,
          contextlib.closing(Page(profile)) as page):
        assert len(json.loads(http_get(f"http://{member.client}/status/data", 30)[1])["members"]) == 3
        page.driver.get(f"http://{member.client}/status")
        if pictures:
            make_pictures(page, cluster, pictures)
            return
        check_figures(page, cluster)
        check_devices(page)
        check_sick_peer(page, cluster)
        check_sign_in(page, member)
        check_failures(page, cluster)


if __name__ == "__main__":
    main()
