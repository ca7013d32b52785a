"""The reference of the v3 API, from its schema and the comments in it."""
import csv
import re

from markup import ROOT, columns, escape, line

PACKAGES = ("etcdserverpb", "mvccpb", "authpb", "v3lockpb", "v3electionpb", "coraclepb", "doctorpb")
ONEOF = re.compile(r"^( *)oneof \w+ \{\n((?s:.*?))^\1\}\n", re.M)
COMMENT = r"((?:^ *//.*\n)*)"
DEFINITION = re.compile(COMMENT + r"^( *)(service|message|enum) (\w+) \{(?:\}|\n((?s:.*?))^\2\})", re.M)
METHOD = re.compile(COMMENT + r"^ *rpc (\w+)\((.+?)\) returns \((.+?)\);", re.M)
FIELD = re.compile(COMMENT + r"^ *(?:([\w. ]+) )?(\w+) = \d+[^;]*;(.*)", re.M)


def prose(comment: str) -> str:
    return escape(" ".join(re.sub(r"^ *//", "", comment, flags=re.M).split()))


def definitions(source: str) -> dict[str, tuple[str, str, str]]:
    """{name: (kind, comment, body)}. A nested definition follows the one that holds it."""
    found = {}
    for comment, _, kind, name, body in DEFINITION.findall(source):
        found[name] = kind, comment, DEFINITION.sub("", body)
        found |= definitions(body)
    return found


def json_paths() -> dict[tuple[str, str], str]:
    """{(service, method): path}, of etcd's methods. The tests hold the server to this table."""
    with open(ROOT / "tests/facts/services.tsv") as table:
        return {(row["service"].split(".")[-1], row["method"]): f"`{row['path']}`"
                for row in csv.DictReader(table, delimiter="\t") if row["path"] != "-"}


def members(owner: str, kind: str, body: str, titles: dict[str, str]) -> str:
    def link(declared: str) -> str:
        name = re.split(r"[ .]", declared)[-1]
        return f"[{declared}](#{titles[name].lower().replace(' ', '-')})" if name in titles else declared

    body = ONEOF.sub(r"\2", body)
    if kind == "service":
        paths = json_paths()
        head = columns("method", "request", "response", "JSON path", "meaning")
        rows = [line(f"`{name}`", link(request), link(response), paths.get((owner, name), ""), prose(comment))
                for comment, name, request, response in METHOD.findall(body)]
    elif kind == "enum":
        head = columns("value", "meaning")
        rows = [line(f"`{name}`", prose(above + beside)) for above, _, name, beside in FIELD.findall(body)]
    else:
        head = columns("field", "type", "meaning")
        rows = [line(f"`{name}`", link(declared), prose(above + beside))
                for above, declared, name, beside in FIELD.findall(body)]
    assert len(rows) == re.sub("//.*", "", body).count(";"), "cannot read every line of:\n" + body
    return head + "".join(rows) if rows else "\nThis message has no fields.\n"


def tables() -> str:
    """Messages that no call uses, such as entries of the log, are left out."""
    packages = {name: definitions((ROOT / f"proto/{name}.proto").read_text()) for name in PACKAGES}
    used = {name for package in packages.values() for name, (kind, _, _) in package.items() if kind == "service"}
    while more := {word for package in packages.values() for name in used & package.keys()
                   for word in re.findall(r"\w+", re.sub(r"//.*|rpc \w+", "", package[name][2]))} - used:
        used |= more
    text = ""
    titles = {name: name for package in packages.values() for name in used & package.keys()}
    shown: set[str] = set()
    for package, defined in packages.items():
        text += f"\n## Package {package}\n"
        own_titles = titles | {name: f"{package} {name}" for name in shown & defined.keys()}
        for name, (kind, comment, body) in defined.items():
            if name in used:
                text += f"\n### {own_titles[name]}\n" + (comment and f"\n{prose(comment)}\n")
                text += members(name, kind, body, own_titles)
        shown |= defined.keys()
    return text
