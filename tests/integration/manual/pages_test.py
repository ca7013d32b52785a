"""Checks what can be checked of the manual without a cluster.

    pages_test.py ETCD ETCDCTL
"""
import functools
import pathlib
import re
import subprocess
import sys
import tempfile

from ledger import MANUAL, PAGES, ROOT, blocks, in_pages, mismatches
from pasting import needed_variables, stops_without

sys.path.append(str(ROOT / "scripts/docs"))
from site_hooks import navigation

INTERNALS = sorted(ROOT.glob("docs/internals/**/*.md"))
INDEX = ROOT / "docs/README.md"


def prose(page):
    return re.sub(r"```.*?```", "", page.read_text(), flags=re.S)


@functools.cache
def anchors(page):
    titles = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def links():
    for page in [INDEX, *PAGES, *INTERNALS]:
        for path, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", prose(page)):
            target = page.parent / (path or page.name)
            if not target.exists() or (anchor and anchor not in anchors(target)):
                yield "%s: the link to %s#%s is broken" % (page.name, path, anchor)
        for path in re.findall(r"(?:^|`)((?:src|tests|scripts|packaging|bench)/[\w/-]+\.\w+)", page.read_text(), re.M):
            if not (ROOT / path).exists():
                yield "%s: there is no file %s" % (page.name, path)


def index():
    """The site's navigation is made from the index, so this checks both."""
    listed = [uri for section in navigation().values() for entry in section for uri in entry.values()]
    for page in sorted(set(ROOT.glob("docs/**/*.md")) - {INDEX}):
        if listed.count(str(page.relative_to(INDEX.parent))) != 1:
            yield "%s needs one row in docs/README.md or docs/internals/README.md" % page.relative_to(ROOT)


def cited_pages():
    for folder in "src", "packaging", "proto":
        for file in filter(pathlib.Path.is_file, (ROOT / folder).rglob("*")):
            for path in re.findall(r"docs/[\w/.-]+\.md", file.read_text(errors="replace")):
                if not (ROOT / path).exists():
                    yield "%s: there is no page %s" % (file.relative_to(ROOT), path)


def internals():
    """These pages name source files by their folder, as includes do."""
    for page in INTERNALS:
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


def chart():
    with tempfile.NamedTemporaryFile("r") as drawn:
        subprocess.run([sys.executable, ROOT / "bench/chart.py", ROOT / "docs/reference/performance.md", drawn.name], check=True)
        if drawn.read() != (ROOT / "docs/images/beside-etcd.svg").read_text():
            yield "the README's chart differs from performance.md; run bench/chart.py"


def earlier_releases(pages):
    """The changelog, the page on upgrades and the list of stored data name them. Other pages describe today's product."""
    current = (ROOT / "VERSION").read_text().strip()
    releases = set(re.findall(r"(?m)^## (\d\S+) ", (ROOT / "CHANGELOG.md").read_text())) - {current}
    for name, text in pages.items():
        if name not in ("CHANGELOG.md", "docs/operating/upgrade.md", "docs/internals/files.md"):
            text = re.sub(r"(?ms)^## Software that has been tried.*", "", text)  # others' versions
            for release in releases & set(re.findall(r"(?<![\w.])\d+\.\d+\.\d+(?!\.?\d)", text)):
                yield "%s names the earlier release %s" % (name, release)


def diaries():
    assert list(earlier_releases({"sample.md": "Measured on 0.7.0."})) and not list(earlier_releases({"sample.md": "10.0.7.0"}))
    pages = {INDEX, *PAGES, *INTERNALS, *ROOT.glob("packaging/**/*.md")}
    yield from earlier_releases({str(page.relative_to(ROOT)): page.read_text() for page in sorted(pages)})


def symptoms(programs):
    code = b"".join(pathlib.Path(program).read_bytes() for program in programs)
    page = prose(ROOT / "docs/operating/troubleshooting.md")
    headings = "".join(re.findall(r"^#+ .*", page, re.M))
    for message in re.findall(r"^\| `([^`]+)`", page, re.M) + re.findall(r"`([^`]+)`", headings):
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


def unset_variables():
    for place, (commands, _) in in_pages().items():
        for name in needed_variables(commands):
            if not stops_without(name, commands):
                yield '%s | %s | %d: ' % place + 'put the block into `: "${%s:?}" && { … }`' % name


def privileges():
    """A newcomer is not root, unless the section says so or the page has opened a root shell."""
    needs_root = re.compile(r"^(apt|yum|dnf|systemctl|ldconfig|meson install)\b|/install-coracle|>/etc/|/var/lib/etcd", re.M)
    for page in ROOT / "README.md", *sorted(ROOT.glob("docs/getting-started/*.md")):
        for section in re.split(r"\n##+ ", re.split("root shell|以 root 登录", page.read_text())[0]):
            for commands in re.findall(r"```sh\n(.*?)```", re.split("[Aa]s root", section)[0], re.S):
                if needs_root.search(re.sub(r"(?m)^sudo .*", "", commands)):
                    yield '%s: this block needs sudo, or "as root" before it:\n%s' % (page.name, commands)


def translation():
    """The Chinese guide has only commands and outputs of the English pages."""
    english = {(re.sub(r"^# on .*\n| +# .*", "", commands), output)
               for page in ("install.md", "cluster.md", "v2.md")
               for commands, output in blocks(page)}
    for commands, _ in set(blocks("cluster.zh.md")) - english:
        yield "cluster.zh.md: no English page has this block:\n" + commands


if __name__ == "__main__":
    sys.exit("\n".join([*links(), *index(), *cited_pages(), *internals(), *references(sys.argv[1]), *chart(),
                        *symptoms(sys.argv[1:]), *translation(), *packaged_settings(), *tests_named(),
                        *diaries(), *unset_variables(), *privileges(), *mismatches()]) or 0)
