"""etcdctl undelete and revert after a deletion of the whole store. The tool is ours in front of both servers."""
import json
import subprocess
import time

from large import fill
from measure import Bench, Cluster, Figures, Group, Row, wait_for_disk

ROWS = [Row("undelete", "Undelete of 100,000 keys, on three members", "s", limit=10),
        Row("revert", "Preview and revert of 100,000 keys, on three members", "s", limit=10)]


def group_undelete(binary: str, bench: Bench, quick: bool) -> Figures:
    count = 10000 if quick else 100000
    with Cluster(binary, 3) as cluster:
        member = cluster.members[0]
        fill(member, bench, 0, count, 256)
        ctl = [bench.ctl, "--endpoints", cluster.endpoints(), "--command-timeout=60s"]

        def delete_all() -> tuple[int, float]:
            """The revision before the deletion, and the time after it."""
            header = json.loads(subprocess.check_output([*ctl, "del", "", "--prefix", "-w", "json"]))["header"]
            wait_for_disk()
            return header["revision"] - 1, time.monotonic()

        _, begin = delete_all()
        said = subprocess.check_output([*ctl, "undelete", "", "--prefix", "--apply"], text=True)
        undelete_s = time.monotonic() - begin
        assert f"{count} restored" in said, said[-300:]

        good, begin = delete_all()
        revert = [*ctl, "revert", "", "--prefix", f"--rev={good}"]
        seen = json.loads(subprocess.check_output([*revert, "-w", "json"]))["seen"]
        said = subprocess.check_output([*revert, f"--seen={seen}", "--apply"], text=True)
        revert_s = time.monotonic() - begin
        assert f"{count} created" in said, said[-300:]
    return {"undelete": undelete_s, "revert": revert_s}


GROUPS: dict[str, Group] = {"undelete": group_undelete}
