"""What a search can try, and how each kind of target is started, counted and repeated."""
import abc
import dataclasses
import re
import shlex
import tomllib
from pathlib import Path

from run_tier import BUILD_SCRIPT, folder_of
from tiers import ROOT, Test

BEFORE_LOGIN = tomllib.loads((ROOT / "tests/fuzz/before_login.toml").read_text())
SHARES = {"login": 0.4, "decoders": 0.1, "sim": 0.2, "careless": 0.1, "long": 0.2}  # of the time
HANG_S = 60  # of one input; the search may be running at a low priority


def last_match(pattern: str, output: str) -> str:
    return "".join(re.findall(pattern, output, re.MULTILINE)[-1:])


@dataclasses.dataclass(eq=False)
class Target(abc.ABC):
    name: str
    group: str
    kind: str  # of the build
    test: Test  # gives the program and its variables
    weight: float = 1

    unit = "runs"
    turn_s_min = 2
    turn_s_max = 300
    left_s_min = 0  # of the search, for a turn to begin

    @abc.abstractmethod
    def command(self, seed: int, seconds: int, folder: Path) -> list[str]:
        """Also makes what the command needs in the search's folder."""

    @abc.abstractmethod
    def repeat(self, seed: int, seconds: int, output: str) -> str:
        """A command that repeats the failure; empty if the output does not tell."""

    def tried(self, output: str) -> int:
        return 1

    def rebuilt_program(self) -> str:
        build = folder_of(self.kind)
        program = Path(self.test.command[0]).relative_to(build.resolve())
        return f"{BUILD_SCRIPT} {self.kind} {program} && {build.name}/{program}"


class Fuzzer(Target):
    unit = "inputs"

    def command(self, seed: int, seconds: int, folder: Path) -> list[str]:
        corpus = folder / "corpus" / self.name.removeprefix("fuzz-")
        corpus.mkdir(parents=True, exist_ok=True)
        # libFuzzer writes to the first folder, and the last value of an option counts.
        program, *arguments = self.test.command
        return [program, str(corpus), *arguments, f"-seed={seed}", f"-max_total_time={seconds}", f"-timeout={HANG_S}",
                f"-report_slow_units={HANG_S}", "-print_final_stats=1", "-print_funcs=0",
                "-entropic=0",  # in libFuzzer 14, that schedule takes up to 70 % of a large target's time
                f"-artifact_prefix={folder}/findings/{self.name}-"]

    def repeat(self, seed: int, seconds: int, output: str) -> str:
        path = last_match(r"Test unit written to (.*)", output)
        return path and f"{self.rebuilt_program()} -timeout={HANG_S} {shlex.quote(path)}"

    def tried(self, output: str) -> int:
        return int(last_match(r"^stat::number_of_executed_units: (\d+)", output) or 0)


@dataclasses.dataclass(eq=False)
class Simulation(Target):
    arguments: tuple[str, ...] = ()

    unit = "seeds"

    def command(self, seed: int, seconds: int, folder: Path) -> list[str]:
        return [self.test.command[0], *self.arguments, "--from", str(seed), "--seconds", str(seconds)]

    def repeat(self, seed: int, seconds: int, output: str) -> str:
        command = last_match(r"; again: (.*)", output)
        return command if self.kind == "plain" else command.replace("scripts/sim.sh", self.rebuilt_program())

    def tried(self, output: str) -> int:
        return int(last_match(r"^seeds (\d+),", output) or 0)


class CarelessClients(Target):
    turn_s_min = 10
    turn_s_max = 60

    def command(self, seed: int, seconds: int, folder: Path) -> list[str]:
        return [*self.test.command, "--seed", str(seed), "--seconds", str(seconds)]

    def repeat(self, seed: int, seconds: int, output: str) -> str:
        return f"scripts/test.sh --soak {self.name} --seed {seed} --seconds {seconds}"


class LongRun(Target):
    """A row of the tier `search`. It runs to its end, so its time is an estimate."""
    turn_s_min = turn_s_max = left_s_min = 600

    def command(self, seed: int, seconds: int, folder: Path) -> list[str]:
        return [*self.test.command, "--seed", str(seed)]

    def repeat(self, seed: int, seconds: int, output: str) -> str:
        return f"scripts/test.sh --soak {self.name} --seed {seed}"


def simulations(test: Test) -> list[Target]:
    table = last_match(r"#define SIM_PROFILES\(X\)((?:.*\\\n)+.*)", (ROOT / "tests/sim/sim.h").read_text())
    profiles = re.findall(r"\bX\((\w+),", table)
    if not profiles:
        raise LookupError("tests/sim/sim.h has no SIM_PROFILES")
    modes = [("--profile", name) for name in profiles] + [("--restores",), ("--tls",), ("--cold",)]
    plain = [Simulation("sim-" + mode[-1].lstrip("-"), "sim", "plain", test, arguments=mode) for mode in modes]
    sanitized = [dataclasses.replace(it, name=it.name.removesuffix("-any") + "-sanitized", kind="asan", weight=0.25)
                 for it in plain]
    return [*plain, *sanitized]


def targets_among(tests: list[Test]) -> list[Target]:
    """The weights of a group's targets add up to its share."""
    targets: list[Target] = []
    for test in tests:
        if "fuzz" in test.suites:
            weight = BEFORE_LOGIN["targets"].get(test.name.removeprefix("fuzz-"))
            targets.append(Fuzzer(test.name, "login" if weight else "decoders", "fuzz", test, weight or 1))
        elif test.name == "sim-seeds":
            targets += simulations(test)
        elif test.name in ("hostile-careless", "threads-careless"):
            targets.append(CarelessClients(test.name, "careless", min(test.builds()), test))
        elif "search" in test.suites:
            targets.append(LongRun(test.name, "long", min(test.builds()), test))
    sums = {group: sum(target.weight for target in targets if target.group == group) for group in SHARES}
    for target in targets:
        target.weight *= SHARES[target.group] / sums[target.group]
    return targets
