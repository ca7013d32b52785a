"""The references of commands and flags, from the programs' --help."""
import os
import pathlib
import re
import subprocess
import textwrap

from markup import columns, escape, line

FLAG = re.compile(r" +(?:(-\w), )?(--[\w-]+)(?: (\w+))?  +(.*?)(?: \(default (.*)\))?")
LIST_OF_COMMANDS = re.compile(r"^[\w -]*commands:?\n((?: +.*\n)+)", re.M | re.I)


def ask(program: pathlib.Path, *arguments: str, **variables: str) -> str:
    """The caller's settings are left out, so that every machine gets the same text."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("ETCD", "BACKUP_"))}
    result = subprocess.run([program, *arguments], env=environment | variables, capture_output=True, text=True,
                            check=True)
    return result.stdout or result.stderr


def flags(help_text: str) -> str:
    rows = ""
    for row in re.findall(r"^ +-.*", help_text, re.M):
        match = FLAG.fullmatch(row)
        assert match, "cannot read this line of --help: " + row
        short, name, kind, meaning, default = match.groups("")
        if name != "--help":
            rows += line(f"`{name}`" + (short and f", `{short}`"), kind, default and "`%s`" % default.strip('"[]'),
                         escape(meaning))
    return rows and columns("flag", "value", "default", "meaning") + rows


def subcommands(help_text: str) -> list[str]:
    return [row.split()[0] for rows in LIST_OF_COMMANDS.findall(help_text) for row in rows.splitlines()]


def literal(text: str) -> str:
    return "\n```text\n%s\n```\n" % textwrap.dedent(text).strip("\n")


def paragraphs(description: str) -> str:
    """Indented lines are an example."""
    prose, *example = re.split(r"\n(?= )", description.strip(), maxsplit=1)
    sentences = [escape(" ".join(part.split())) for part in prose.strip().split("\n\n")]
    text = "".join("\n%s%s%s\n" % (part[0].upper(), part[1:], "" if part[-1] in ".:" else ".") for part in sentences)
    return text + "".join(map(literal, example))


def section(program: pathlib.Path, words: tuple[str, ...], help_text: str, level: int) -> str:
    description, usage = re.split(r"^usage:\n", help_text, maxsplit=1, flags=re.M | re.I)
    description = re.sub(r"^NAME:\n.*? - ", "", description)
    title = "\n%s %s %s\n" % ("#" * level, program.name, " ".join(words))
    return title + paragraphs(description) + literal(re.split(r"\n(?! )", usage)[0]) + flags(usage)


def tree(program: pathlib.Path, *words: str, **variables: str) -> str:
    help_text = ask(program, *words, "--help", **variables)
    own = section(program, words, help_text, len(words) + 1) if words else ""
    return own + "".join(tree(program, *words, name, **variables) for name in subcommands(help_text))


def tool(program: pathlib.Path) -> str:
    return "\n## Global flags\n" + flags(ask(program, "options")) + tree(program)


def v2_tool(program: pathlib.Path) -> str:
    return "\n## Global flags\n" + flags(ask(program, "--help", ETCDCTL_API="2")) + tree(program, ETCDCTL_API="2")


def server(program: pathlib.Path) -> str:
    commands = [tuple(words.split()) for words in re.findall(r"^  etcd (.+) \[flags\]$", ask(program, "--help"), re.M)]
    return "".join(section(program, words, ask(program, *words, "--help"), 2) for words in commands)


def flags_only(program: pathlib.Path) -> str:
    return flags(ask(program, "--help"))
