"""The doctor, on three hosts made of namespaces. It needs root. etcd has no such command."""
import os

from measure import Bench, Figures, Group, Row

from harness.cluster import is_go_program
from harness.mistakes import MISTAKES, SOUND, site

ROWS = [
    Row("doctor_missed", "Of %d planted mistakes, those that the doctor does not name" % len(MISTAKES), "", limit=0),
    Row("doctor_slowest", "… its longest run, until the command has ended", "s", limit=10),
    Row("doctor_false", "Of %d sound clusters, those that it warns of" % len(SOUND), "", limit=0),
]


def group_doctor(binary: str, bench: Bench, quick: bool) -> Figures:
    if is_go_program(binary):
        return {}
    build = os.path.join(os.path.dirname(binary), "..", "..")
    seconds, failed = [], []
    with site(build) as hosts:
        for case in SOUND[:1] + MISTAKES[::8] if quick else SOUND + MISTAKES:
            try:
                seconds.append(hosts.play(case)[0])
            except AssertionError:
                failed.append(case)
    return {"doctor_missed": sum(case in MISTAKES for case in failed), "doctor_slowest": max(seconds, default=0),
            "doctor_false": sum(case in SOUND for case in failed)}


GROUPS: dict[str, Group] = {"doctor": group_doctor}
