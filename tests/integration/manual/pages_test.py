"""Checks what can be checked of the manual without a cluster.

    pages_test.py ETCD ETCDCTL
"""
import pathlib
import re
import subprocess
import sys

from ledger import MANUAL, PAGES, ROOT, blocks, mismatches

INTERNALS = sorted(ROOT.glob("docs/internals/**/*.md"))


def prose(page):
    return re.sub(r"```.*?```", "", page.read_text(), flags=re.S)


def anchors(page):
    titles = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def links():
    for page in PAGES + INTERNALS:
        for path, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", prose(page)):
            target = page.parent / (path or page.name)
            if not target.exists() or (anchor and anchor not in anchors(target)):
                yield "%s: the link to %s#%s is broken" % (page.name, path, anchor)
        for path in re.findall(r"(?:^|`)((?:src|tests|scripts|packaging|bench)/[\w/-]+\.\w+)", page.read_text(), re.M):
            if not (ROOT / path).exists():
                yield "%s: there is no file %s" % (page.name, path)


def internals():
    """These pages have an index of their own, and name source files by their folder, as includes do."""
    index = ROOT / "docs/internals/README.md"
    for page in INTERNALS:
        if page != index and "(%s)" % page.relative_to(index.parent) not in prose(index):
            yield "internals/README.md has no link to " + page.name
        for path in re.findall(r"\b(?:\w+/)+\w+\.[ch]\b", page.read_text()):
            if not any((folder / path).exists() for folder in (ROOT, ROOT / "src", *ROOT.glob("src/*"))):
                yield "internals/%s: there is no file src/%s" % (page.name, path)


def references(etcd):
    if subprocess.run([sys.executable, ROOT / "scripts/references.py", "--check",
                       "--programs", pathlib.Path(etcd).parent]).returncode:
        yield "a generated reference differs from the programs"
    page = prose(ROOT / "docs/reference/configuration.md")
    for flag in re.findall(r"^  (--[\w-]+) '", subprocess.check_output([etcd, "--help"], text=True), re.M):
        if "`%s`" % flag not in page:
            yield "configuration.md lacks " + flag


def symptoms(programs):
    code = b"".join(pathlib.Path(program).read_bytes() for program in programs)
    for message in re.findall(r"^\| `([^`]+)`", prose(ROOT / "docs/operating/troubleshooting.md"), re.M):
        if not all(part.strip().encode() in code for part in message.split("…")):
            yield "troubleshooting.md: no program says `%s`" % message


def tests_named():
    for page in MANUAL:
        for name in re.findall(r"\btests/\S+|\w+_test\.\w+", page.read_text()):
            yield "%s is for users; describe %s in internals/testing.md" % (page.name, name)


def packaged_settings():
    """The guides overwrite the package's etcd.conf, so they must repeat what it turns on. The v2 API is optional."""
    names = set(re.findall(r"^ETCD_\w+=", (ROOT / "packaging/conf/etcd.conf").read_text(), re.M)) - {"ETCD_ENABLE_V2="}
    for page in "cluster.md", "production.md":
        (commands, _), = blocks(page, "Configure")
        yield from ("%s drops the package's %s" % (page, name) for name in sorted(names) if name not in commands)


def translation():
    """The Chinese guide has only commands and outputs of the English pages."""
    english = {(re.sub(r"^# on .*\n| +# .*", "", commands), output)
               for page in ("install.md", "centos.md", "cluster.md", "v2.md")
               for commands, output in blocks(page)}
    for commands, _ in set(blocks("cluster.zh.md")) - english:
        yield "cluster.zh.md: no English page has this block:\n" + commands


if __name__ == "__main__":
    sys.exit("\n".join([*links(), *internals(), *references(sys.argv[1]), *symptoms(sys.argv[1:]), *translation(),
                        *packaged_settings(), *tests_named(), *mismatches()]) or 0)
