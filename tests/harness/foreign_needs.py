"""Builds the programs of foreign.py that some tests name, for a run of only those tests.

    python3 -m harness.foreign_needs 'COMMAND AND VALUES OF VARIABLES'...     one argument for each test

The names are read from a test's arguments and sources, so that no row has to keep a list. That is an estimate, and a
wrong one costs only time: a test builds what it lacks.
"""
import ast
import functools
import itertools
import shlex
import sys
from pathlib import Path

from harness import foreign

TESTS = foreign.ROOT / "tests"


@functools.cache
def tree_of(source):
    return ast.parse(source.read_text())


@functools.cache
def names_used_in(source):
    return {node.id if isinstance(node, ast.Name) else node.attr
            for node in ast.walk(tree_of(source)) if isinstance(node, ast.Name | ast.Attribute)}


@functools.cache
def imports_of(source):
    """Our own files that it imports."""
    modules = []
    for node in ast.walk(tree_of(source)):
        if isinstance(node, ast.Import):
            modules += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            modules += [node.module, *(node.module + "." + alias.name for alias in node.names)]
    paths = {folder / (module.replace(".", "/") + ".py") for folder in (source.parent, TESTS) for module in modules}
    return {path for path in paths if path.exists()}


def words_in(source, used_names):
    """Except those of unused classes: many tests import s3.py, and few start its real servers."""
    parts = [part for part in tree_of(source).body if not isinstance(part, ast.ClassDef) or part.name in used_names]
    for node in itertools.chain(*map(ast.walk, parts)):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value
        elif isinstance(node, ast.Attribute) and node.attr in ("previous", "PREVIOUS"):
            yield foreign.PREVIOUS


def needs_of(command):
    catalogue = TESTS / "harness/foreign.py"  # it names every program
    scripts = {Path(word).resolve() for word in command if word.endswith("_test.py")}
    sources = set(scripts)
    while more := {path for source in sources for path in imports_of(source)} - sources - {catalogue}:
        sources |= more
    askers = {source for source in sources if catalogue in imports_of(source)}
    if not askers:
        return set()
    used_names = set().union(*map(names_used_in, sources))
    words = {word for source in scripts | askers for word in words_in(source, used_names)}
    words |= {part for word in command for part in word.split(",")}
    prefixes = {"", "etcd-"} | {word for word in words if word.endswith("-")}
    return {prefix + word for prefix in prefixes for word in words} & (foreign.RECIPES.keys() - foreign.IN_NO_TIER)


if __name__ == "__main__":
    if names := sorted({name for command in sys.argv[1:] for name in needs_of(shlex.split(command))}):
        print(*names, flush=True)
        foreign.main(names)
