"""Prints which share of each folder's lines ran, after the tests have run in a build of kind `coverage`.

The lines that did not run are left in BUILD_FOLDER/not-run.txt, the longest stretches first.

Usage: coverage.py BUILD_FOLDER
"""
import collections
import itertools
import subprocess
import sys
from pathlib import Path

from tiers import ROOT, introspect


def line_counts(build: Path, programs: list[str], profiles: Path) -> dict[Path, dict[int, bool]]:
    """For each file below src/, whether each line with code has run in any program."""
    merged = build / "merged.profdata"
    subprocess.run(["llvm-profdata-22", "merge", "--sparse", "--failure-mode=all", "-o", str(merged),
                    str(profiles)], check=True)
    report = subprocess.run(["llvm-cov-22", "export", "--format=lcov", "--skip-functions", f"--instr-profile={merged}",
                             programs[0], *("--object=" + program for program in programs[1:])],
                            check=True, stdout=subprocess.PIPE, text=True).stdout
    files: dict[Path, dict[int, bool]] = collections.defaultdict(dict)
    lines: dict[int, bool] = {}
    for line in report.splitlines():
        tag, _, rest = line.partition(":")
        if tag == "SF":
            lines = files[(build / rest).resolve()]
        elif tag == "DA":
            number, count = map(int, rest.split(",")[:2])
            lines[number] = lines.get(number, False) or count > 0
    return {path.relative_to(ROOT / "src"): lines for path, lines in files.items()
            if path.is_relative_to(ROOT / "src")}


def main() -> None:
    build = Path(sys.argv[1]).resolve()
    programs = [target["filename"][0] for target in introspect(build, "targets")
                if target["type"] in ("executable", "shared library") and "/src/" in target["defined_in"]
                and Path(target["filename"][0]).exists()]
    files = line_counts(build, programs, build / "profiles")
    folders: dict[str, list[bool]] = collections.defaultdict(list)
    stretches = []
    for path, lines in sorted(files.items()):
        folders["cmd" if path.parts[0] == "cmd" else path.parts[1]] += lines.values()
        for has_run, group in itertools.groupby(sorted(lines), key=lines.__getitem__):
            numbers = list(group)
            if not has_run:
                stretches.append((len(numbers), f"src/{path}:{numbers[0]}-{numbers[-1]}"))
    folders["all"] = [has_run for folder in folders.values() for has_run in folder]
    print("| folder | lines | ran |\n| --- | --- | --- |")
    for name, ran in folders.items():
        print(f"| {name} | {len(ran):,} | {100 * sum(ran) / len(ran):.0f} % |")
    (build / "not-run.txt").write_text("".join(f"{size} {place}\n" for size, place in sorted(stretches, reverse=True)))


if __name__ == "__main__":
    main()
