"""The reference of settings, from the server's tables of settings and feature gates."""
import re
from collections.abc import Iterator

from markup import C_STRING, ROOT, c_text, line, table

GATES = {
    "AllAlpha": "sets all alpha gates that are not named",
    "AllBeta": "sets all beta gates that are not named",
    "InitialCorruptCheck": "[compares the data](../operating/maintenance.md#corruption-checks) "
                           "with the other members' before serving",
    "CompactHashCheck": "[compares the hashes of compactions](../operating/maintenance.md#corruption-checks)",
    "LeaseCheckpoint": "keeps the remaining time of [leases](guarantees.md#leases) over a change of leader",
    "LeaseCheckpointPersist": "also stores that time below cluster version 3.6; needs `LeaseCheckpoint`",
    "SetMemberLocalAddr": "dials other members from the advertised peer address",
    "FastLeaseKeepAlive": "renews a lease without waiting until the leader has applied all committed writes",
    "PriorityRequest": "gives revocations of leases priority under overload",
}
# The tables hold what etcd prints for these, although Coracle runs both checks unless they are turned off.
DEFAULTS = {"corrupt-check-time": "10m", "CompactHashCheck": "true"}
OLD = {
    "debug": "taken as `--log-level=debug`",
    "discovery": "has no effect. A member without data is refused, unless it also has `--initial-cluster` or another "
                 "[discovery](../deploying/discovery.md)",
    "experimental-enable-v2v3": "refused, unless it is empty. Read the keys with the v3 API, or use "
                                "[`--enable-v2`](../getting-started/v2.md)",
    "proxy": "refused, unless it is `off`. Use [`etcd gateway` or `etcd grpc-proxy`](../deploying/proxies.md)",
}
OLD_INTRO = """
## Settings of older releases

etcd 3.7 lacks these settings of etcd 3.3 to 3.6. Coracle takes them as flags, variables and YAML keys, and logs a \
warning for each. If the successor is set too, the successor wins. A variable or a key with a value that no etcd \
took has no effect.

"""


def rows(source: str, macro: str = "[XG]") -> Iterator[list[str]]:
    """The arguments of each macro call, with adjacent strings joined."""
    for call in re.findall(rf'^{macro}\(((?:{C_STRING}|[^")])*)\)', source, re.M):
        yield [c_text(argument) if argument[0] == '"' else argument
               for argument in re.findall(rf"(?:{C_STRING}\s*)+|\w+", call)]


def old_table(flags: dict[str, str]) -> str:
    """`flags` has the flag of each field."""
    source = (ROOT / "src/member/config/config_old_table.h").read_text()
    fates = [(name, f"taken as `--{flags[field]}`") for name, field in rows(source, "RENAMED")]
    fates += [(name, f"sets the gate `{gate}`") for name, gate in rows(source, "GATE")]
    fates += [(name, "has no effect") for name, in rows(source, "HARMLESS")]
    fates += [(name, OLD[name]) for name, _, _ in rows(source, "OTHER")]
    fates += [("logger=capnslog", "taken as `zap`"), ("discovery-fallback=proxy", "taken as `exit`"),
              ("auto-compaction-mode=", "taken as `periodic` if there is no retention; otherwise refused")]
    return OLD_INTRO + line("flag", "in Coracle") + line("---", "---") + "".join(
        line(f"`--{name}`", fate) for name, fate in sorted(fates))


def tables() -> str:
    text, inert, flags = "", [], {}
    groups = re.split(r"\n\n/\* (.*) \*/\n", (ROOT / "src/member/config/config_table.h").read_text())
    for title, source in zip(groups[1::2], groups[2::2], strict=True):
        text += table(title.capitalize(), "flag", "default", "meaning", "YAML key, if different")
        for _, field, flag, default, key, standing, meaning in rows(source):
            flags[field] = flag
            if standing == "INERT":
                inert.append(f"`--{flag}`")
            else:
                text += line(f"`--{flag}`", default and f"`{DEFAULTS.get(flag, default)}`", meaning,
                             {"NULL": "", "-": "none"}.get(key, f"`{key}`"))
    text += table("Feature gates", "gate", "stage", "default", "meaning")
    for name, stage, default, standing in rows((ROOT / "src/member/config/gates_table.h").read_text()):
        if standing == "INERT":
            inert.append(f"the gate `{name}`")
        else:
            text += line(f"`{name}`", stage.lower(), f"`{DEFAULTS.get(name, default)}`", GATES[name])
    text += "\n## Accepted without effect\n\nThese tune parts of etcd that Coracle lacks or handles by itself.\n\n"
    return text + "".join(f"- {name}\n" for name in inert) + old_table(flags)
