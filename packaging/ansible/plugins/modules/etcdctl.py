#!/usr/bin/python
DOCUMENTATION = """
module: etcdctl
short_description: Ask or change the cluster from a member's host
description: Takes one of I(words), I(users) and I(snapshot_for), and returns the C(output).
author: Coracle maintainers
options:
  endpoints: {description: The members to ask., type: str, required: true}
  login: {description: The login that the control node lends. See C(module_utils/etcdctl.py)., type: str}
  words: {description: The command., type: list, elements: str}
  timeout: {description: Seconds for which a failing command is repeated., type: int, default: 0}
  users: {description: The users to set up. See C(coracle_users)., type: dict}
  deletes_unlisted: {description: Also deletes the other users that a playbook has created., type: bool}
  password: {description: The password of a new user root., type: str}
  snapshot_for: {description: Saves a snapshot that this user ID can fetch. The output is its path., type: int}
"""

import os
import shutil

from ..module_utils import users
from ..module_utils.etcdctl import Etcdctl, is_denial, line_of
from ..module_utils.host import DOWNLOAD, Failure, Host, Result


def save_snapshot(host: Host, etcdctl: Etcdctl) -> str:
    host.run("rm", "-f", DOWNLOAD)
    need = 2 * etcdctl.ask_json("endpoint", "status")[0]["Status"]["dbSize"]
    if shutil.disk_usage(DOWNLOAD.parent).free < need:  # the member may share this disk
        raise Failure(f"the snapshot needs {need >> 20} MiB of free disk space in {DOWNLOAD.parent}")
    os.umask(0o077)
    etcdctl.ask("snapshot", "save", str(DOWNLOAD), f"--command-timeout={host.params['timeout']}s")
    os.chown(DOWNLOAD, host.params["snapshot_for"], -1)
    return str(DOWNLOAD)


def ask(host: Host, etcdctl: Etcdctl) -> str:
    try:
        return etcdctl.ask(*host.params["words"], patience_s=host.params["timeout"])
    except Failure as failure:
        if is_denial(failure) or not host.params["timeout"] or "doctor" in host.params["words"]:
            raise
        raise Failure("\n".join([str(failure), *map(line_of, etcdctl.problems())])) from failure


def main(host: Host) -> Result:
    etcdctl = Etcdctl(host, host.params["endpoints"])
    if host.params["words"]:
        return {"output": ask(host, etcdctl)}
    if not host.params["users"]:
        return {"output": save_snapshot(host, etcdctl)}
    for words in users.commands(etcdctl, host.params["users"], host.params["deletes_unlisted"]):
        if words == users.ADD_ROOT and not host.params["password"]:
            return {"needs_password": True}
        host.changed = True
        etcdctl.ask(*words, stdin=2 * ((host.params["password"] or "").partition("\n")[0] + "\n"))
    return {}


if __name__ == "__main__":
    Host(endpoints={"required": True}, login={"no_log": True}, words={"type": "list", "elements": "str"},
         timeout={"type": "int", "default": 0}, users={"type": "dict"}, password={"no_log": True},
         deletes_unlisted={"type": "bool"}, snapshot_for={"type": "int"}).serve(main)
