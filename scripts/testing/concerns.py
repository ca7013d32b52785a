"""Which long tests a change concerns, so that a run with a time limit begins with them."""
import random
from pathlib import Path

from pool import Job
from tiers import ROOT

# The beginning of a path, and the topics that a change there concerns most. A folder also concerns the topic of its
# own name. src/lib/base is absent because it concerns all topics alike.
TOPICS_OF_PATH = {
    "README.md": "manual",
    "docs/": "manual",
    "mkdocs.yml": "manual",
    "scripts/docs/": "manual",
    "packaging/": "article manual ops moving",
    "packaging/container/": "kubernetes",
    "packaging/helm/": "kubernetes",
    "scripts/package": "article ops",
    "proto/": "compare clients",
    "src/serving/api/": "compare clients kubernetes lease watch",
    "src/tools/archiver/": "archive",
    "src/member/systemd/": "doctor moving",
    "src/store/bolt/": "snapshot moving",
    "src/clients/client/": "clients ctl",
    "src/cmd/backup/": "archive",
    "src/cmd/ctl_v2/": "ctl login",
    "src/cmd/etcdctl/": "ctl compare restore",
    "src/cmd/etcdutl/": "snapshot restore moving",
    "src/tools/tool/": "ctl",
    "src/member/config/": "compare",
    "src/lib/conns/": "hostile runtime",
    "src/lib/credentials/": "auth login",
    "src/member/datadir/": "sim start damage restore origin moving members",
    "src/clients/discovery/": "proxy",
    "src/serving/front/": "clients compare hostile threads",
    "src/store/index/": "sim mvcc threads",
    "src/lib/io/": "faults runtime",
    "src/clients/library/": "clients",
    "src/store/mvcc/": "sim compare kv upkeep usage threads",
    "src/tools/objects/": "archive",
    "src/lib/observe/": "operating",
    "src/tools/offline/": "snapshot restore moving",
    "src/consensus/peer/": "mixed members faults",
    "src/consensus/raft/": "sim faults mixed",
    "src/consensus/flow/": "sim faults threads",
    "src/consensus/health/": "sim faults members damage twin",
    "src/consensus/replica/": "sim faults members lease upkeep twin",
    "src/store/revlog/": "sim damage faults",
    "src/lib/rpc/": "hostile clients fuzz",
    "src/member/server/": "lifecycle start damage runtime snapshot",
    "src/store/state/": "sim compare auth mixed",
    "src/serving/status/": "ops",
    "src/store/storage/": "sim damage faults upkeep",
    "src/serving/v2/": "moving",
    "src/consensus/wal/": "sim faults moving",
    "src/store/watch/": "mvcc threads kubernetes",
    "src/lib/wire/": "compare fuzz",
}


def topics_of(path: str) -> set[str]:
    listed = [topics for beginning, topics in TOPICS_OF_PATH.items() if path.startswith(beginning)]
    return {*Path(path).parent.parts, *" ".join(listed).split()}


def most_concerned_first(jobs: list[Job], changed: list[str], seed: str) -> list[Job]:
    """First the tests whose own file has changed, then the concerned topics, then the rest. Each group is shuffled,
    so that one topic does not take all the time, and the next commit gets other tests."""
    files = {ROOT / path for path in changed}
    topics = {topic for path in changed for topic in topics_of(path)}

    def rank(job: Job) -> tuple[bool, bool, bool]:
        has_changed = any((job.build / word).resolve() in files for word in job.test.command)
        return not has_changed, job.test.topic() not in topics, not job.test.is_parallel

    return sorted(random.Random(seed).sample(jobs, len(jobs)), key=rank)
