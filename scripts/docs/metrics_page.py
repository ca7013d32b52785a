"""The reference of metrics, from their definitions in the sources.

A scrape would miss the metrics that appear only after a rare event. A definition is an initializer or a call that
holds a metric's name and its help text, which ends with a full stop.
"""
import pathlib
import re
import subprocess
from collections.abc import Iterator

from markup import C_STRING, ROOT, c_text, escape, line, table

NAME = re.compile(r"(coracle|etcd|go|grpc|os|process|promhttp)_\w+")
TOKEN = re.compile(rf"(?:{C_STRING}\s*)+|'(?:[^'\\]|\\.)+'|METRIC_[A-Z]+\b|[(){{}}]")
# A metric belongs to the first section whose directory and prefix it has.
SECTIONS = [
    ("gRPC proxy", "src/clients/proxy", ""),
    ("Archiver", "src/tools/archiver", ""),
    ("Nightly backup and restore drill", "src/cmd/backup", ""),
    ("Member: Coracle's own", "src", "coracle_"),
    ("Member: as in etcd", "src", "etcd_"),
    ("Member: gRPC calls", "src", "grpc_"),
    ("Member: process and runtime", "src", ""),
]
# Labels that are formatted at run time, by the first prefix that matches. etcd's are in tests/facts/metrics.tsv.
LABELS = {
    "coracle_backup_lost_": "kind",
    "coracle_backup_oldest_": "kind",
    "coracle_build_info": "version",
    "coracle_peer_build_info": "To,version",
    "coracle_peer_": "To",
    "coracle_problems": "kind,severity",
    "coracle_tls_client_certificate": "subject",
    "coracle_client_memory": "use",
}


def groups(path: pathlib.Path) -> Iterator[list[str]]:
    """The strings and METRIC_ constants directly within each pair of brackets, with the file's macros expanded."""
    source = re.sub(r"^#include.*", "", path.read_text(), flags=re.M)
    expanded = subprocess.check_output(["cc", "-E", "-P", "-"], input=source, text=True)
    stack: list[list[str]] = [[]]
    for token in TOKEN.findall(expanded):
        if token in "({":
            stack.append([])
        elif token in ")}":
            group = stack.pop()
            if token == ")" and len(group) == 1:  # a macro's argument
                stack[-1] += group
            else:
                yield group
        elif token[0] != "'":
            stack[-1].append(c_text(token) if token[0] == '"' else token)


def definitions(path: pathlib.Path, etcd: dict[str, list[str]]) -> Iterator[tuple[str, str, str, str]]:
    """Name, type, labels and help text. Only the gauges of a text file have no type in their definition or in etcd."""
    for group in groups(path):
        kinds = [word.removeprefix("METRIC_").lower() for word in group if word.startswith("METRIC_")]
        meaning = next((word for word in group if word.endswith(".")), None)
        if not group or not NAME.fullmatch(group[0]) or not (kinds or meaning):
            continue
        name = group[0]
        assert meaning, f"{path}: the help text of {name} must end with a full stop"
        kind, labels = etcd.get(name, ["gauge", ""])
        labels = next((LABELS[prefix] for prefix in LABELS if name.startswith(prefix)), labels)
        names = re.findall(r"\w+", labels) or re.findall(r'(\w+)="', " ".join(group))
        yield name, kinds[0] if kinds else kind, ", ".join(f"`{label}`" for label in sorted(set(names))), meaning


def tables() -> str:
    facts = [row.split("\t") for row in (ROOT / "tests/facts/metrics.tsv").read_text().splitlines()]
    etcd = {row[0]: row[1:3] for row in facts}
    rows: dict[str, dict[str, str]] = {title: {} for title, _, _ in SECTIONS}
    for path in sorted(ROOT.glob("src/**/*.c")):
        source = path.read_text()
        if not (re.search('"' + NAME.pattern, source) and re.search("METRIC_|textfile_gauge", source)):
            continue
        for name, kind, labels, meaning in definitions(path, etcd):
            title = next(title for title, directory, prefix in SECTIONS
                         if path.is_relative_to(ROOT / directory) and name.startswith(prefix))
            rows[title][name] = line(f"`{name}`", kind, labels, escape(meaning))
    return "".join(table(title, "metric", "type", "labels", "meaning") + "".join(sorted(rows[title].values()))
                   for title in sorted(rows, key=lambda title: not title.startswith("Member")))
