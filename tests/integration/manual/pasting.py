"""What a command block asks of its reader, and what it does if the reader has not set that."""
import re
import shutil
import subprocess


def asks_for_password(commands):
    return bool(re.search(r"read -rsp|^etcdctl user (add|passwd) \w+( && {)?$", commands, re.M))


def needed_variables(commands):
    """Those that the block uses before it sets them."""
    text = re.sub(r"'[^'\n]*'|<<'(\w+)'.*?^\1$|\\\$", "", commands, flags=re.S | re.M)
    setting = r"(?<![\w$-]){0}=(?!\"?$)|\b(for|read\b.*) {0}\b"
    return list(dict.fromkeys(use[1] for use in re.finditer(r"\$\{?([A-Za-z_]\w*)\b(?!:-)", text)
                              if use[1] not in ("HOME", "PATH", "PWD")
                              and not re.search(setting.format(use[1]), text[:use.start()])))


def stops_without(name, commands):
    """Pastes the block into an interactive shell, which goes on after an error. It is restricted and finds no program,
    so it only complains about each command that it would have run."""
    others = {other: "x" for other in needed_variables(commands) if other != name}
    said = subprocess.run([shutil.which("bash"), "--norc", "--noediting", "-ri"], input=commands, text=True,
                          env=others | {"PATH": "/nonexistent", "HISTFILE": ""}, capture_output=True,
                          start_new_session=True, timeout=60).stderr
    return "bash: %s: " % name in said and "command not found" not in said and "restricted" not in said
