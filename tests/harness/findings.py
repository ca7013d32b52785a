"""Reads what the doctor prints with -w json."""
import json


class Report:
    def __init__(self, code, out, error=""):
        assert out.startswith("{"), (code, out, error)
        report = json.loads(out)
        self.findings = report["findings"]
        assert report["failed"] == bool(self.of("fail")) == bool(code), (code, out, error)

    def of(self, *levels):
        return [finding for finding in self.findings if finding["level"] in levels]

    def complaints(self):
        return self.of("warn", "fail")

    def has(self, level, rule, *parts):
        """Whether one line has the level, the rule and all the parts."""
        return any(finding["rule"] == rule and all(part in line_of(finding) for part in parts)
                   for finding in self.of(level))

    def __repr__(self):
        return "\n".join("%(level)s [%(rule)s] " % finding + line_of(finding) for finding in self.findings)


def line_of(finding):
    return "%(subject)s  %(text)s. %(remedy)s" % finding + (" [%(problem)s]" % finding if "problem" in finding else "")
