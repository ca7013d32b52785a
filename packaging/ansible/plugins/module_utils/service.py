"""The settings of etcd.service. The host may still run etcd, so no program of ours can be asked for them."""
import re
import shlex
from pathlib import Path
from typing import Dict, List

from .files import read
from .host import Host, assignments


def words_of(text: str) -> List[str]:
    try:
        return shlex.split(text)
    except ValueError:  # old releases of systemd print a value's own quotes as they are
        return text.split()


def from_flags(words: List[str]) -> Dict[str, str]:
    found = {}
    for word, following in zip(words, words[1:] + ["-"]):
        name, equals, value = word.partition("=")
        if name.startswith("-"):
            found[name.lstrip("-")] = value if equals else "true" if following.startswith("-") else following
    return found


def settings(host: Host) -> Dict[str, str]:
    """By the names of the flags: those of the running member, or else those of the next start."""
    process = host.process()
    if process:
        variables = assignments(read(process / "environ").replace("\0", "\n"))
        words = read(process / "cmdline").split("\0")[:-1]
    else:
        variables = assignments("\n".join(words_of(host.unit_property("etcd.service", "Environment"))))
        for path in re.findall(r"(/.*) \(ignore_errors", host.unit_property("etcd.service", "EnvironmentFiles")):
            variables.update(assignments(read(Path(path)), is_systemds=True))
        command = "".join(re.findall(r"argv\[\]=(.*?) ;", host.unit_property("etcd.service", "ExecStart")))
        words = re.sub(r"\$\{?(\w+)\}?", lambda use: variables.get(use.group(1), ""), command).replace('"', "").split()
    found = {name[len("ETCD_"):].lower().replace("_", "-"): value
             for name, value in variables.items() if name.startswith("ETCD_") and value}
    found.update(from_flags(words))
    if not found.get("config-file"):
        return found
    text = re.sub(r"(?m)(^|\s)#.*", "", read(Path(found["config-file"])))
    keys = re.findall(r"""(?m)(?:^|[{,])[ \t]*["']?([a-z-]+)["']?:(?!/)[ \t]*["']?([^\s"']+)""", text)
    return {**dict(keys), "config-file": found["config-file"]}
