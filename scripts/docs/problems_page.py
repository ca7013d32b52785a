"""The page of problems: problems.ini, joined with the places in the tree that report each one.

As a program, it fails if the two do not fit: problems_page.py [FURTHER C FILE OR ALERT RULES...]
"""
import configparser
import pathlib
import re
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator

import yaml
from markup import C_STRING, ROOT, c_text

ALERTS = ROOT / "packaging/monitoring/alerts.yml"
ALIASES = ROOT / "src/tools/doctor/findings.c"
RUNBOOK = "file:///usr/share/doc/coracle/docs/reference/problems.md#"
# These lines are etcdctl's stderr, which stays as etcd's.
EXEMPT = ROOT / "src/tools/tool/ctl.c"
# The position of the message among each macro's arguments.
MESSAGE_AT = {"LOGW": 0, "LOGE": 0, "LOGF": 0, "LOG_AT": 2, "CHRONICLE": 2, "CHRONICLE_UNLOGGED": 2}
TOKEN = re.compile(rf"{C_STRING}|'\\?.'|[(){{}},]")
ALERT, LISTED, RULE, MESSAGE = PLACES = "Alert", "Members list it as", "Doctor's rule", "Message"


def calls(source: str, names: Iterable[str]) -> Iterator[tuple[str, list[str]]]:
    """The name and the arguments of each call."""
    for call in re.finditer(rf"\b({'|'.join(names)})\(", source):
        depth, start, arguments = 0, call.end(), []
        for token in TOKEN.finditer(source, start):
            if depth == 0 and token[0] in ",)":
                arguments.append(source[start:token.start()].strip())
                start = token.end()
            depth += (token[0] in "({") - (token[0] in ")}")
            if depth < 0:
                break
        yield call[1], arguments


def texts(expression: str) -> list[str]:
    return [c_text(run) for run in re.findall(rf"(?:{C_STRING}[\s\\]*)+", expression)]


class Survey:
    """Where each identifier is reported, and the faults that were found on the way."""

    def __init__(self, further: Iterable[pathlib.Path] = ()) -> None:
        self.catalogue = configparser.ConfigParser(interpolation=None)
        self.catalogue.read(ROOT / "scripts/docs/problems.ini", encoding="utf-8")
        self.reports: dict[str, set[tuple[str, str]]] = defaultdict(set)
        self.faults: list[str] = []
        self.texts: list[str] = []
        self.aliases = dict(re.findall(r'\{"([\w-]+)", +"([\w-]+)"\}', ALIASES.read_text()))
        for path in [*ROOT.glob("src/**/*.[ch]"), ALERTS, *further]:
            source = path.read_text()
            if path.suffix == ".yml":
                self.read_alerts(source)
                continue
            self.texts += re.findall(rf"(?:{C_STRING}[\s\\]*)+", source)
            if path.suffix == ".c" and path != EXEMPT:
                self.read_logs(path, source)
                self.read_rules(source)
        self.read_kinds()
        self.compare()

    def read_logs(self, path: pathlib.Path, source: str) -> None:
        for macro, arguments in calls(source, [*MESSAGE_AT, "LOG_PROBLEM", "PROBLEM_ID"]):
            if macro not in MESSAGE_AT:
                for name in texts(arguments[0]):
                    self.reports.setdefault(name, set())
                continue
            at = MESSAGE_AT[macro]
            if arguments[-1].startswith("LOG_PROBLEM("):
                names, messages = texts(arguments[-1]), texts(arguments[at])
                for i, name in enumerate(names):  # one condition may choose both
                    own = [messages[i]] if len(names) == len(messages) else messages
                    self.reports[name] |= {(MESSAGE, code(message)) for message in own}
            elif at == 0 or re.search("LOG_(WARN|ERROR|FATAL)", " ".join(arguments[:at])):
                self.faults.append(f"{path.name}: {arguments[at]} does not end with LOG_PROBLEM")

    def read_rules(self, source: str) -> None:
        rules = re.findall(r'\.rule = "([\w-]+)"', source)
        for _, (_, level, rule, *_) in calls(source, ["review_say", "host_say"]):
            if level not in ("FINDING_OK", "FINDING_UNKNOWN"):
                rules += texts(rule)
        for rule in rules:
            self.reports[self.aliases.get(rule, rule)].add((RULE, code(rule)))

    def read_kinds(self) -> None:
        source = (ROOT / "src/member/server/problems.c").read_text()
        for name, severity, rule in re.findall(r'\{"([\w-]+)",\s+(WARNING|CRITICAL),\s+"([\w-]*)"', source):
            healthy = self.catalogue.get(name, "healthy", fallback="")
            if healthy not in ("yes", "no"):
                self.faults.append(f"problems.ini: [{name}] needs healthy = yes or no")
            self.reports[name].add((LISTED, f"{severity.lower()}; counts as healthy: {healthy}"))
            if rule:
                self.reports[name].add((RULE, code(rule)))

    def read_alerts(self, source: str) -> None:
        rules = [rule for group in yaml.safe_load(source)["groups"] for rule in group["rules"] if "alert" in rule]
        for rule in rules:
            alert, runbook = rule["alert"], rule.get("annotations", {}).get("runbook_url", "")
            if runbook.startswith(RUNBOOK):
                self.reports[runbook.removeprefix(RUNBOOK)].add(
                    (ALERT, f"`{alert}` ({rule['labels']['severity']}, after {rule.get('for', '0s')})"))
            else:
                self.faults.append(f"{alert} has no runbook_url that begins with {RUNBOOK}")

    def compare(self) -> None:
        said = "\n".join(re.sub(r'"[\s\\]+"', "", text) for text in self.texts)
        for name in sorted({*self.reports, *self.catalogue.sections()}):
            if name not in self.reports:
                self.faults.append(f"problems.ini: nothing reports [{name}]")
            if not all(self.catalogue.get(name, key, fallback="") for key in ("cause", "remedy")):
                self.faults.append(f"problems.ini: [{name}] needs a cause and a remedy")
            for message in self.catalogue.get(name, "messages", fallback="").splitlines():
                self.reports[name].add((MESSAGE, code(message)))
                if message not in said:
                    self.faults.append(f"problems.ini: no program says `{message}`")


def code(text: str) -> str:
    return f"`` {text} ``" if "`" in text else f"`{text}`"


def sections(further: Iterable[pathlib.Path] = ()) -> str:
    survey = Survey(further)
    if survey.faults:
        sys.exit("\n".join(survey.faults))
    page = ""
    for name, reports in sorted(survey.reports.items()):
        entry = survey.catalogue[name]
        page += f"\n## {name}\n\n{entry['cause']}\n\n**Fix:** {entry['remedy']}\n\n"
        for place in PLACES:
            found = sorted(text for where, text in reports if where == place)
            lines = [", ".join(found)] if place == RULE and found else found
            page += "".join(f"- {place}: {text}\n" for text in lines)
    return page


if __name__ == "__main__":
    sections(map(pathlib.Path, sys.argv[1:]))
