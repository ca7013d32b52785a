"""A headless Firefox, driven by its own protocol, Marionette. Debian has no geckodriver, which Selenium would need."""
import contextlib
import json
import os
import socket
import subprocess
import tempfile
from pathlib import Path

from harness.programs import need
from harness.waiting import wait_for

PATIENCE_S = 120
PREFERENCES = {"marionette.port": 0, "network.dns.disabled": True, "network.proxy.type": 0, "network.trr.mode": 5,
               "network.captive-portal-service.enabled": False, "network.connectivity-service.enabled": False}
RECORD_ERRORS = "window.seenErrors ??= (addEventListener('error', event => window.seenErrors.push(event.message)), [])"


@contextlib.contextmanager
def open_firefox():
    need("firefox-esr")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        Path(profile, "user.js").write_text("".join(
            f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in PREFERENCES.items()))
        environment = os.environ | {"HOME": profile, "MOZ_CRASHREPORTER_DISABLE": "1"}
        process = subprocess.Popen(["firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", profile],
                                   env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            port_file = Path(profile, "MarionetteActivePort")
            port = wait_for(lambda: port_file.exists() and port_file.read_text(), "Firefox listens", PATIENCE_S)
            with socket.create_connection(("127.0.0.1", int(port)), PATIENCE_S) as connection:
                yield Driver(connection.makefile("rwb"))
        finally:
            process.terminate()
            process.wait(PATIENCE_S)


class Driver:
    """The part of Selenium's driver that the tests use. A message is LENGTH:JSON."""

    def __init__(self, stream):
        self.stream = stream
        self.receive()
        self.call("NewSession")

    def receive(self):
        length = b""
        while (digit := self.stream.read(1)).isdigit():
            length += digit
        return json.loads(self.stream.read(int(length)))

    def call(self, command, **parameters):
        message = json.dumps([0, 1, "WebDriver:" + command, parameters]).encode()
        self.stream.write(b"%d:%s" % (len(message), message))
        self.stream.flush()
        _, _, error, result = self.receive()
        assert not error, (command, error)
        return result.get("value")

    def execute_script(self, script, *args):
        return self.call("ExecuteScript", script=script, args=args)

    def execute_async_script(self, script, *args):
        return self.call("ExecuteAsyncScript", script=script, args=args)

    def navigate(self, command, **parameters):
        self.call(command, **parameters)
        self.execute_script(RECORD_ERRORS)

    def get(self, url):
        self.navigate("Navigate", url=url)

    def refresh(self):
        self.navigate("Refresh")

    def back(self):
        self.navigate("Back")

    def press(self, keys):
        strokes = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self.call("PerformActions", actions=[{"type": "key", "id": "keyboard", "actions": strokes}])

    def errors(self):
        return self.execute_script("return window.seenErrors.splice(0)")
