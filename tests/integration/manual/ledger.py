"""The manual's command blocks, and the test that runs each of them according to ledger.txt.

pages_test.py fails if the ledger and the pages differ. A test that the ledger names either takes its commands from
own_commands(), or reports them with ran() and ends with check_all_ran(). So the ledger cannot claim too much.
"""
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
PAGES = [ROOT / name for name in ("README.md", "CHANGELOG.md", "CONTRIBUTING.md", "ARCHITECTURE.md", "SECURITY.md")]
MANUAL = [page for page in sorted(ROOT.glob("docs/*/*.md")) if page.parent.name != "internals"]
PAGES += [*MANUAL, ROOT / "docs/internals/releasing.md"]
assert len({page.name for page in PAGES}) == len(PAGES), "the ledger names a page without its folder"
THIS_TEST = pathlib.Path(sys.argv[0]).resolve()
NOT_COMMANDS = ("c", "go", "json", "text", "yaml")
HEADING_OR_BLOCK = re.compile(r"^#+ ([^\n]*)|^ *```(\w*)\n(.*?)^ *```\n(?:\n```text\n(.*?)^```)?", re.S | re.M)

_scripts = []


def in_pages():
    """{(page, heading, number within that section): (commands, output)}"""
    found = {}
    for page in PAGES:
        for title, language, commands, output in HEADING_OR_BLOCK.findall(page.read_text()):
            if title:
                heading = title
            elif language not in NOT_COMMANDS:
                number = 1 + sum(place[:2] == (page.name, heading) for place in found)
                found[page.name, heading, number] = commands, output
    return found


def _in_ledger():
    """{(page, heading, number): a test, or "not run: REASON"}"""
    found, runner = {}, None
    for line in (HERE / "ledger.txt").read_text().splitlines():
        if line.startswith(" "):
            page, heading, numbers = line.strip().split(" | ")
            found |= {(page, heading, int(number)): runner for number in numbers.split()}
        elif line and not line.startswith("#"):
            runner = line
    return found


def blocks(page, heading=None):
    """(commands, output) of each block of a page, or of those between a heading and the next one."""
    found = [block for place, block in in_pages().items() if place[0] == page and heading in (None, place[1])]
    assert found, "no commands in %s, %s" % (page, heading)
    return found


def own_commands():
    """The blocks that the ledger gives to the running test."""
    pages = in_pages()
    found = [pages[place][0] for place, runner in _in_ledger().items() if HERE.parent / runner == THIS_TEST]
    assert found, "ledger.txt does not name %s" % THIS_TEST
    return found


def ran(script):
    _scripts.append(script)


def check_all_ran():
    left_out = [commands for commands in own_commands() if not any(commands.strip() in script for script in _scripts)]
    assert not left_out, "ledger.txt says that this test runs:\n" + "\n".join(left_out)


def mismatches():
    """The Chinese guide needs no entries, because pages_test.py compares its blocks with the English ones."""
    pages, ledger = {place for place in in_pages() if not place[0].endswith(".zh.md")}, _in_ledger()
    for place in sorted(pages - ledger.keys()):
        yield "no test runs this block (see tests/integration/manual/ledger.txt): %s | %s | %d" % place
    for place in sorted(ledger.keys() - pages):
        yield "ledger.txt names a block that does not exist: %s | %s | %d" % place
    for test in {runner for runner in ledger.values() if not runner.startswith("not run: ")}:
        if not re.search(r"(own_commands|check_all_ran)\(\)", (HERE.parent / test).read_text()):
            yield "ledger.txt names %s, which does not read it" % test
