"""Debian's Ceph on loopback: a monitor, a storage daemon with its data in memory, and the S3 gateway."""
import atexit
import shutil
import subprocess
import tempfile
import uuid
from pathlib import Path

from harness import foreign, s3
from harness.cluster import free_ports
from harness.programs import clean_environment, run
from harness.waiting import PATIENCE_S

CONFIG = """[global]
fsid = {fsid}
mon host = {monitor}
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
run dir = {dir}
crash dir = {dir}
keyring = {dir}/keyring
admin socket =
log file = {dir}/log
mon cluster log file = {dir}/log
plugin dir = {libraries}/ceph
erasure code dir = {libraries}/ceph/erasure-code
osd class dir = {libraries}/rados-classes
mon data = {dir}/mon
mon data avail crit = 0
osd data = {dir}/osd
osd objectstore = memstore
osd crush chooseleaf type = 0
osd pool default size = 1
osd pool default pg num = 1
rgw data = {dir}
rgw frontends = beast endpoint={host}
rgw thread pool size = 16
[osd]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
"""


class Ceph:
    """With one versioned and locked bucket. Skips the test if it cannot be had."""

    def __init__(self):
        tree = Path(foreign.program("ceph"), "usr")
        libraries, = tree.glob("lib/*-linux-gnu")
        monitor_port, port = free_ports(2)
        self.dir, self.host = tempfile.mkdtemp(prefix="coracle-test-"), "127.0.0.1:%d" % port
        self.settings, self.daemons = s3.settings_for("http://" + self.host), []
        self.environment = {"PATH": f"{tree}/bin:/usr/bin:/bin", "CEPH_CONF": self.dir + "/ceph.conf",
                            "LD_LIBRARY_PATH": f"{libraries}:{libraries}/ceph:{tree}/lib",
                            "PYTHONPATH": f"{tree}/lib/python3/dist-packages"}
        atexit.register(self.stop)
        fsid, osd, monitor = uuid.uuid4(), uuid.uuid4(), "[v2:127.0.0.1:%d]" % monitor_port
        Path(self.dir, "ceph.conf").write_text(
            CONFIG.format(fsid=fsid, monitor=monitor, dir=self.dir, libraries=libraries, host=self.host))
        Path(self.dir, "osd").mkdir()
        self.run("monmaptool", "--create", "--fsid", fsid, "--addv", "a", monitor, self.dir + "/monmap")
        self.run("ceph-mon", "-i", "a", "--mkfs", "--monmap", self.dir + "/monmap")
        self.start("ceph-mon", "-i", "a")
        self.run("ceph", "osd", "new", osd)
        self.run("ceph-osd", "-i", "0", "--mkfs", "--osd-uuid", osd)
        self.start("ceph-osd", "-i", "0")
        self.run("radosgw-admin", "user", "create", "--uid=tests", "--display-name=tests", "--access-key", s3.KEY_ID,
                 "--secret", s3.SECRET)
        self.process = self.start("radosgw")
        s3.make_locked_bucket(self)

    def run(self, *command):
        run(*command, environment=self.environment, timeout_s=2 * PATIENCE_S)

    def start(self, *command):
        with open(self.dir + "/log", "a") as log:
            self.daemons.append(subprocess.Popen([*command, "-f"], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                 env=clean_environment(**self.environment)))
        return self.daemons[-1]

    def stop(self):
        for daemon in self.daemons:
            daemon.kill()
            daemon.wait()
        shutil.rmtree(self.dir, ignore_errors=True)
