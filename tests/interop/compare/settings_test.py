"""settings_test.py SETTINGS_TOOL [--seed N] [--count N]

Gives generated spellings of settings to etcd's own code for reading them, and to ours. Both must refuse, or both must
arrive at the same value of every setting, the same members and the same cluster ID. Each exception is in the manual.
"""
import argparse
import collections
import json
import os
import random
import re
import tempfile
from pathlib import Path

import spellings
from harness import foreign
from harness.programs import run

DIFFERENCES = Path(__file__).resolve().parents[2] / "facts/differences.md"
WE_REFUSE, WE_TAKE, FOUNDING = "only etcd takes it", "only Coracle takes it", "only Coracle founds a cluster"
BATCH = 250
TIMEOUT_S = 600
LIKE_ETCD = "ETCD_STRICT_GUARDS=false"
LISTS = ("cipher-suites", "log-outputs", "host-whitelist", "peer-cert-allowed-cn", "peer-cert-allowed-hostname",
         "client-cert-allowed-hostname")
# For each difference: words of its row in facts/differences.md, and what may differ, which is a verdict or a setting.
LISTED = {
    "invisible": ("a carriage return, a no-break space", {WE_REFUSE}),
    "remark": ("a comment after a variable's value", {WE_REFUSE}),
    "port": ("without a usable port or path", {WE_REFUSE}),
    "request size": ("`--max-request-bytes` of 0", {WE_REFUSE, "max-request-bytes"}),
    "retention": ("a negative `--auto-compaction-retention`", {WE_REFUSE}),
    "old": ("settings of etcd 3.3 to 3.6", {WE_TAKE}),
    "types": ("in YAML, a value of another type", {WE_TAKE}),
    "hosts": ("a URL that Go cannot parse or bind", {WE_TAKE}),
    "origins": ("`--cors` that is empty", {WE_TAKE}),
    "large": ("counts above 4,294,967,295", {WE_TAKE, "snapshot-count", "snapshot-catchup-entries", "max-learners"}),
    "empty item": ("an empty list, or a comma at the end", {WE_TAKE, *LISTS}),
    "blanks": ("spaces around a name in `--initial-cluster`", {WE_TAKE, "initial-cluster", "cluster-id"}),
    "founding": ("a member named `default` with other peer URLs", {FOUNDING}),
    "socket": ("`unix:NAME`", {"client-addresses"}),
}
LOG_LEVELS = ["debug", "info", "warn", "error", "dpanic", "panic", "fatal"]


def plain(value, decode):
    """No list of settings has an order."""
    if value is None or isinstance(value, list):
        return sorted({decode(item) for item in value or []})
    return decode(value) if isinstance(value, str) else value


def meanings(lines, decode):
    return [{name: plain(value, decode) for name, value in json.loads(line).items()} for line in lines]


def commands(batch, folder):
    """The arguments and variables of each spelling. Writes their files."""
    for i, spelling in enumerate(batch):
        if spelling.file is not None:
            Path(folder, "%d.yml" % i).write_bytes(spelling.file.encode())
        yield spelling.args if spelling.file is None else ["--config-file=%d.yml" % i], spelling.environment


def ask_etcd(program, batch, folder):
    requests = [json.dumps({"args": args, "environment": pairs}) for args, pairs in commands(batch, folder)]
    lines = []
    while len(lines) < len(requests):
        done = run(program, stdin="\n".join(requests[len(lines):]), cwd=folder, status=None, timeout_s=TIMEOUT_S,
                   environment={"GOMAXPROCS": "1", "GOGC": "800"})
        assert done.returncode in (0, 1), done.stderr[-3000:]
        lines += done.stdout.splitlines() + ['{"refused": "etcd has exited"}'] * done.returncode
    return meanings(lines, str)


def ask_coracle(tool, batch, folder):
    requests = "".join("".join("A%s\0" % arg for arg in args) + "".join("E%s\0" % pair for pair in [*pairs, LIKE_ETCD]) + "\0"
                       for args, pairs in commands(batch, folder))
    return meanings(run(tool, stdin=requests, cwd=folder, timeout_s=TIMEOUT_S).stdout.splitlines(),
                    lambda text: text.encode("latin-1").decode(errors="replace"))


def founds_nothing(theirs):
    """Whether etcd would refuse its list of members a little later."""
    pairs = theirs["initial-cluster"].split(",")
    return len({pair.partition("=")[2] for pair in pairs}) < len(pairs) or (
        pairs == ["default=http://localhost:2380"] and theirs["initial-advertise-peer-urls"] != ["http://localhost:2380"])


def differences(theirs, ours):
    """A verdict or a setting, each with details."""
    if "refused" in theirs or "refused" in ours:
        if "refused" not in ours:
            return {WE_TAKE: theirs["refused"]}
        agreed = "refused" in theirs or (ours["refused"] == "duplicate url" and founds_nothing(theirs))
        return {} if agreed else {WE_REFUSE: ours["refused"]}
    ours["log-level"] = LOG_LEVELS[ours["log-level"]]
    del theirs["config-file"]
    if theirs["cors"] == ["*"] and not ours["cors"]:  # the defaults
        del theirs["cors"]
    if theirs["max-concurrent-streams"] == 0:  # gRPC takes it for no limit
        theirs["max-concurrent-streams"] = 2**32 - 1
    if re.search("(^|,)=", theirs["initial-cluster"]):  # with a member that has no name yet, it can only be joined
        del theirs["cluster-id"]
    for side in (theirs, ours):
        side["initial-cluster"] = ",".join(sorted(side["initial-cluster"].split(",")))
    found = {name: (value, ours.get(name)) for name, value in theirs.items() if value != ours.get(name)}
    if founds_nothing(theirs):
        found = {FOUNDING if name in ("initial-cluster", "cluster-id", "initial-advertise-peer-urls") else name: details
                 for name, details in found.items()}
    return found


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("tool")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=1500)
    options = parser.parse_args()
    rng, counts, unlisted = random.Random(options.seed), collections.Counter(), []
    etcd, tool = foreign.program("settings-3.7"), os.path.abspath(options.tool)
    for first in range(0, options.count, BATCH):
        for_etcd, batch = zip(*(spellings.generate(rng) for _ in range(min(BATCH, options.count - first))))
        with tempfile.TemporaryDirectory(prefix="coracle-spellings-") as folder:
            answers = zip(batch, ask_etcd(etcd, for_etcd, folder), ask_coracle(tool, batch, folder), strict=True)
        for spelling, theirs, ours in answers:
            found = differences(theirs, ours)
            if found.keys() - {what for name in spelling.differences | {"founding"} for what in LISTED[name][1]}:
                unlisted.append("%s\n    %s" % (spelling, found))
            counts["listed differences" if found else "refused by both" if "refused" in ours else "same meaning"] += 1
    assert not unlisted, "%d unlisted differences with seed %d:\n%s" % (len(unlisted), options.seed, "\n".join(unlisted[:60]))
    print(dict(counts))
    assert counts["same meaning"] > options.count / 2, "the generator spells too much nonsense"
    for words, _ in LISTED.values():
        assert words in DIFFERENCES.read_text(), "facts/differences.md lacks the row on " + words


if __name__ == "__main__":
    main()
