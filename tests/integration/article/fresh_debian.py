"""A system for hosts to start from, with nothing of this machine's in it."""
from harness.programs import run
from harness.verdict import skip


def bootstrap(suite, root, *packages):
    mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").stdout.split()[:1]
    done = run("debootstrap", "--variant=minbase", "--include=" + ",".join(["systemd", "dbus", "iproute2", *packages]),
               suite, root, *mirror, status=None, timeout_s=1800)
    if done.returncode:
        skip("debootstrap cannot make Debian %s here: %s" % (suite, (done.stdout + done.stderr)[-200:].strip()))
