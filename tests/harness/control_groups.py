"""A made-up host for one process: its control group's files are mounted in a namespace of its own."""
import os
import re
import subprocess


def cgroup_mount():
    with open("/proc/self/mountinfo") as f:
        return next((line.split()[4] for line in f if re.search(r" - (cgroup2 |cgroup \S+ \S*\bmemory\b)", line)), None)


def can_make_up_a_host():
    return cgroup_mount() and subprocess.run(
        ["unshare", "-rm", "mount", "--bind", cgroup_mount(), cgroup_mount()], capture_output=True).returncode == 0


def made_up_host(folder, limits):
    """The words before a command that sees these files of its control group, and a host of 64 processors."""
    group = os.path.join(folder, "group")
    os.mkdir(group)
    for name, text in (limits | {"online": "0-63"}).items():
        with open(os.path.join(group, name), "w") as f:
            print(text, file=f)
    script = 'mount --bind "$0" "$1" && mount --bind "$0/online" /sys/devices/system/cpu/online && shift && exec "$@"'
    return ["unshare", "-rm", "sh", "-c", script, group, cgroup_mount()]
