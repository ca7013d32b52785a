"""Counts the lines of tests/fuzz/before_login.toml that the fuzz targets' inputs reach, without any mutation."""
import os
import re
import subprocess
import tempfile
from pathlib import Path

from coverage import line_counts
from search_targets import BEFORE_LOGIN
from tiers import ROOT

PERCENT_MIN = 90
PROGRAMS = {name: "tests/fuzz/fuzz_" + name for name in BEFORE_LOGIN["targets"]}

Lines = dict[str, bool]  # whether each FILE:NUMBER has run


def numbers_of(entry: str) -> tuple[Path, list[int]]:
    """The file that an entry names, and the numbers of the lines that it means."""
    file, *functions = entry.split()
    text = (ROOT / "src" / file).read_text()
    numbers: list[int] = []
    for function in functions:
        found = re.search(rf"^\w[^\n(]*\b{function}\([^;{{]*^{{.*?^}}", text, re.MULTILINE | re.DOTALL)
        if not found:
            raise LookupError(f"tests/fuzz/before_login.toml: {file} has no function {function}")
        numbers += range(text.count("\n", 0, found.start()) + 1, text.count("\n", 0, found.end()) + 2)
    return Path(file), numbers or list(range(1, text.count("\n") + 1))


def replay(build: Path, corpus: Path, profiles: Path) -> dict[str, Lines]:
    """Adds the corpus to the profiles. Returns the lines of each part, of each of its files, and of all."""
    for name, program in PROGRAMS.items():
        subprocess.run([build / program, corpus / name, "0"], check=True, cwd=build, stdout=subprocess.DEVNULL,
                       env=os.environ | {"LLVM_PROFILE_FILE": f"{profiles}/%m%c.profraw"})
    counts = line_counts(build, [str(build / program) for program in PROGRAMS.values()], profiles)
    rows: dict[str, Lines] = {}
    whole: Lines = {}
    for part, entries in BEFORE_LOGIN["parsers"].items():
        rows[part] = {}
        for file, numbers in map(numbers_of, entries):
            has_run = counts.get(file, dict.fromkeys(numbers, False))  # a file may be in none of the programs
            lines = {f"src/{file}:{number}": has_run[number] for number in numbers if number in has_run}
            rows[f"  {file}"] = lines
            rows[part] |= lines
        whole |= rows[part]
    return rows | {"all": whole}


def percent(lines: Lines) -> float:
    return 100 * sum(lines.values()) / len(lines)


def report(build: Path, kept_corpus: Path) -> bool:
    """False if the project's own seeds reach too little."""
    with tempfile.TemporaryDirectory() as profiles:
        seeded = replay(build, ROOT / "tests/fuzz/corpus", Path(profiles))
        searched = replay(build, kept_corpus, Path(profiles))
    print(f"{'lines':>46}{'seeds':>10}{'with the kept corpus':>23}")
    for title, lines in seeded.items():
        print(f"{title:40}{len(lines):6,}{percent(lines):8.1f} %{percent(searched[title]):21.1f} %")
    missed = build / "not-fuzzed.txt"
    missed.write_text("".join(place + "\n" for place, has_run in seeded["all"].items() if not has_run))
    print(f"\nThe seeds must reach {PERCENT_MIN} %. The lines that they miss are in {missed}.")
    return percent(seeded["all"]) >= PERCENT_MIN
