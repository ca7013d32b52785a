"""One tab of a headless Chromium or Firefox, which can reach nothing but 127.0.0.1."""
import base64
import contextlib
import hashlib
import os
import re
import shutil
import tempfile

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness.firefox import open_firefox
from harness.programs import need
from harness.verdict import skip
from harness.waiting import wait_for

try:
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.common.keys import Keys
except ImportError:
    skip("Python's selenium is not installed")

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync", "--no-proxy-server",
         "--disable-background-networking", "--disable-component-update", "--disable-dev-shm-usage", "--hide-scrollbars"]
PATIENCE_S = 90


def fingerprint(pem):
    key = x509.load_pem_x509_certificate(pem).public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return base64.b64encode(hashlib.sha256(key).digest()).decode()


@contextlib.contextmanager
def open_firefox_page():
    """It cannot emulate a device, and knows only the errors that came after the document had loaded."""
    with open_firefox() as driver:
        yield FirefoxPage(driver)


@contextlib.contextmanager
def open_page(trusted_pem=None, alias=None):
    """`alias` is one more name of 127.0.0.1."""
    need("chromium", "chromedriver")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in FLAGS + [f"--user-data-dir={profile}"] + ["--no-sandbox"] * (os.geteuid() == 0):
            options.add_argument(flag)
        options.add_argument("--host-resolver-rules=" + f"MAP {alias} 127.0.0.1, " * bool(alias) + "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
        if trusted_pem:
            options.add_argument("--ignore-certificate-errors-spki-list=" + fingerprint(trusted_pem))
        driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        try:
            yield Page(driver)
        finally:
            driver.quit()


class Page:
    def __init__(self, driver):
        self.driver = driver

    def evaluate(self, expression, *args):
        return self.driver.execute_script("return " + expression, *args)

    def go(self, route):
        """Returns once the old view is gone. The route must differ from the present one."""
        self.driver.execute_async_script("addEventListener('hashchange', () => arguments[1](), {once: true});"
                                         "location.hash = arguments[0]", "#/" + route)

    def text(self):
        return " ".join(self.evaluate("document.body.innerText").split())

    def shows(self, pattern, meanwhile=lambda: None):
        def matches():
            meanwhile()
            return re.search(pattern, self.text())
        return wait_for(matches, lambda: f"{pattern} in {self.text()[:3000]}; {self.errors()}", PATIENCE_S)

    def lacks(self, pattern):
        wait_for(lambda: not re.search(pattern, self.text()), lambda: f"no {pattern} in {self.text()[:3000]}", PATIENCE_S)

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def focused(self):
        return self.evaluate("(document.activeElement.ariaLabel ?? document.activeElement.textContent).slice(0, 200)")

    def tab_to(self, label):
        """Presses Tab until the focus is on a control with this text or label."""
        for _ in range(80):
            if self.focused() == label:
                return
            self.press(Keys.TAB)
        raise AssertionError(f"the keyboard does not reach {label}: {self.text()[:3000]}")

    def choose(self, label):
        """By the keyboard alone."""
        self.tab_to(label)
        self.press(Keys.ENTER)

    def click(self, label):
        """Cheaper than choose(). Waits until there is a link or a button with this text or label."""
        wait_for(lambda: self.evaluate("""[...document.querySelectorAll("a, button")]
            .filter(node => (node.ariaLabel ?? node.textContent) === arguments[0]).slice(0, 1)
            .map(node => node.click()).length""", label), lambda: f"{label} in {self.text()[:3000]}", PATIENCE_S)

    def sign_in(self, user, password):
        self.shows("Authentication is on")
        self.evaluate("document.getElementById('user').value = ''")
        self.press(user, Keys.TAB, password, Keys.ENTER)

    def emulate(self, width, height, scheme):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def width(self):
        return self.evaluate("document.documentElement.scrollWidth")

    def count(self, selector):
        return self.evaluate("document.querySelectorAll(arguments[0]).length", selector)

    def errors(self):
        """Exceptions, and breaches of the security policy, since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["source"] != "network"]


class FirefoxPage(Page):
    def press(self, *keys):
        self.driver.press("".join(keys))

    def errors(self):
        return self.driver.errors()
