"""The reference of Coracle's own gRPC service, from its schema and the comments in it."""
import re

from markup import ROOT, columns, escape, line

PACKAGES = ("coraclepb", "doctorpb")
COMMENT = r"((?:^ *//.*\n)*)"
DEFINITION = re.compile(COMMENT + r"^( *)(service|message|enum) (\w+) \{(?:\}|\n((?s:.*?))^\2\})", re.M)
METHOD = re.compile(COMMENT + r"^ *rpc (\w+)\((.+?)\) returns \((.+?)\);", re.M)
FIELD = re.compile(COMMENT + r"^ *(?:([\w. ]+) )?(\w+) = (\d+);(.*)", re.M)


def prose(comment: str) -> str:
    return escape(" ".join(re.sub(r"^ *//", "", comment, flags=re.M).split()))


def definitions(source: str) -> dict[str, tuple[str, str, str]]:
    """{name: (kind, comment, body)}. A nested definition follows the one that holds it."""
    found = {}
    for comment, _, kind, name, body in DEFINITION.findall(source):
        found[name] = kind, comment, DEFINITION.sub("", body)
        found |= definitions(body)
    return found


def members(kind: str, body: str, known: set[str]) -> str:
    def link(declared: str) -> str:
        name = re.split(r"[ .]", declared)[-1]
        return f"[{declared}](#{name.lower()})" if name in known else declared

    if kind == "service":
        head = columns("method", "request", "response", "meaning")
        rows = [line(f"`{name}`", link(request), link(response), prose(comment))
                for comment, name, request, response in METHOD.findall(body)]
    elif kind == "enum":
        head = columns("value", "number", "meaning")
        rows = [line(f"`{name}`", number, prose(above + beside))
                for above, _, name, number, beside in FIELD.findall(body)]
    else:
        head = columns("field", "number", "type", "meaning")
        rows = [line(f"`{name}`", number, link(declared), prose(above + beside))
                for above, declared, name, number, beside in FIELD.findall(body)]
    assert len(rows) == re.sub("//.*", "", body).count(";"), "cannot read every line of:\n" + body
    return head + "".join(rows) if rows else "\nThis message has no fields.\n"


def tables() -> str:
    packages = {name: definitions((ROOT / f"proto/{name}.proto").read_text()) for name in PACKAGES}
    known = {name for package in packages.values() for name in package}
    text = ""
    for package, defined in packages.items():
        text += f"\n## Package {package}\n"
        for name, (kind, comment, body) in defined.items():
            text += f"\n### {name}\n" + (comment and f"\n{prose(comment)}\n") + members(kind, body, known)
    return text
