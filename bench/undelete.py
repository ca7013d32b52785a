"""etcdctl undelete after a deletion of the whole store. The tool is ours in front of both servers."""
import subprocess
import time

from large import fill
from measure import Bench, Cluster, Figures, Group, Row, post, wait_for_disk

ROWS = [Row("undelete", "Undelete of 100,000 keys, on three members", "s", limit=10)]


def group_undelete(binary: str, bench: Bench, quick: bool) -> Figures:
    count = 10000 if quick else 100000
    with Cluster(binary, 3) as cluster:
        member = cluster.members[0]
        fill(member, bench, 0, count, 256)
        post(member, "kv/deleterange", key=b"\0", range_end=b"\0")
        wait_for_disk()
        begin = time.monotonic()
        said = subprocess.check_output([bench.ctl, "--endpoints", cluster.endpoints(), "--command-timeout=60s",
                                        "undelete", "", "--prefix", "--apply"], text=True)
        took_s = time.monotonic() - begin
    assert f"{count} restored" in said, said[-300:]
    return {"undelete": took_s}


GROUPS: dict[str, Group] = {"undelete": group_undelete}
