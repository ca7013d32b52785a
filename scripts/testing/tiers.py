"""Which test runs when, and against which build. As a program, the gate that leaves no test out.

Meson's suites say both. A test has one tier: `quick`, `essential`, `ordinary`, `release` or `search`. Unit tests and
transcripts that name none are quick. scripts/test.sh runs the first two tiers, and with --full the first three.

Usage: tiers.py BUILD_FOLDER [TESTS_FOLDER]
"""
import collections
import dataclasses
import json
import re
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]

ESSENTIAL_TIERS = frozenset(["quick", "essential"])
FULL_TIERS = ESSENTIAL_TIERS | {"ordinary"}
TIERS = FULL_TIERS | {"release", "search"}
IMPORT_OF_TEST = re.compile(r"^\s*(from|import) [\w., ]*_test\b", re.MULTILINE)


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    suites: frozenset[str]
    command: tuple[str, ...]
    environment: dict[str, str]
    targets: tuple[str, ...]  # for ninja
    timeout_s: float
    is_parallel: bool
    sources: tuple[str, ...] = ()  # its script, or those of its program

    def tiers(self) -> frozenset[str]:
        named = self.suites & TIERS
        return frozenset(["quick"]) if not named and self.suites & {"unit", "transcripts"} else named

    def topic(self) -> str:
        return re.split(r"[-_ ]", self.name)[0]

    def topics(self) -> frozenset[str]:
        """Its name, each word of that with and without a plural's s, and what its suites `topic-NAME` add."""
        words = set(re.split(r"[^a-zA-Z0-9]+", self.name))
        named = {suite.removeprefix("topic-") for suite in self.suites if suite.startswith("topic-")}
        return frozenset({self.name} | words | {word.removesuffix("s") for word in words} | named)

    def has_case(self, name: str) -> bool:
        pattern = re.compile(rf"(^def |cmocka_unit_test\w*\(\s*){re.escape(name)}\b", re.MULTILINE)
        return any(pattern.search(Path(source).read_text()) for source in self.sources)

    def starts_members(self) -> bool:
        return bool(self.suites & {"integration", "interop"})

    def builds(self) -> frozenset[str]:
        """The kinds of build (scripts/build-for-tests.sh) in which the test runs."""
        if "bugs" in self.suites:
            return frozenset(["bugs"])
        if "plain" in self.suites:
            return frozenset(["plain"])
        if self.starts_members():
            return frozenset(["tsan" if "threads" in self.suites else "asan"])
        return frozenset(["asan"] + (["tsan"] if "threads" in self.suites else []))


def introspect(build: Path, what: str) -> list[dict[str, Any]]:
    return json.loads((build / "meson-info" / f"intro-{what}.json").read_text())


def tests_of(build: Path) -> list[Test]:
    folder = str(build.resolve()) + "/"
    files = {target["id"]: target["filename"][0].removeprefix(folder) for target in introspect(build, "targets")}
    sources = {target["filename"][0]: [source for group in target["target_sources"]
                                       for source in group.get("sources", [])]
               for target in introspect(build, "targets")}
    return [Test(name=test["name"],
                 suites=frozenset(suite.partition(":")[2] for suite in test["suite"]),
                 command=tuple(test["cmd"]),
                 environment=test["env"],
                 targets=tuple(files[target] for target in test["depends"] if target in files),
                 timeout_s=test["timeout"],
                 is_parallel=test["is_parallel"],
                 sources=(*sources.get(test["cmd"][0], []), *(word for word in test["cmd"] if word.endswith(".py"))))
            for test in introspect(build, "tests")]


def files_in_use(build: Path, tests: list[Test]) -> set[Path]:
    """The scripts that tests run, and the sources of the programs that they run."""
    words = {word for test in tests for word in test.command}
    sources = {source for target in introspect(build, "targets") if words & set(target["filename"])
               for group in target["target_sources"] for source in group.get("sources", [])}
    return {(build / word).resolve() for word in words | sources}


def topics_without_essential_test(tests: list[Test]) -> set[str]:
    """Faults of memory and of threads show only in a sanitized member with separate fronts."""
    process_tests = [test for test in tests if test.starts_members()]
    return {test.topic() for test in process_tests} - {
        test.topic() for test in process_tests
        if test.tiers() & ESSENTIAL_TIERS and "asan" in test.builds() and test.environment.get("CORACLE_FRONTS") != "0"}


def findings(build: Path, tests_folder: Path) -> list[str]:
    tests = tests_of(build)
    found = [f"{test.name} is not in exactly one tier: {' '.join(sorted(test.suites))}"
             for test in tests if len(test.tiers()) != 1]
    found += [f"{count} tests are called {name}"
              for name, count in collections.Counter(test.name for test in tests).items() if count > 1]
    found += [f"topic {topic} has no essential test with sanitizers and separate fronts"
              for topic in sorted(topics_without_essential_test(tests))]
    in_use = files_in_use(build, tests)
    for path in sorted(tests_folder.rglob("*")):
        is_sample = tests_folder / "gates" in path.parents
        is_test = path.name.endswith(("_test.py", "_test.c")) or (
            path.parent.name == "fuzz" and path.suffix == ".c")
        if is_test and not is_sample and path.resolve() not in in_use:
            found.append(f"{path} is in no tier: no meson.build runs it")
        if path.suffix == ".py" and not is_sample and IMPORT_OF_TEST.search(path.read_text()):
            found.append(f"{path} imports a test; what tests share belongs in tests/harness")
    return found


def main() -> int:
    found = findings(Path(sys.argv[1]), Path(sys.argv[2]) if len(sys.argv) > 2 else ROOT / "tests")
    print("\n".join(found), end="\n" if found else "")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
