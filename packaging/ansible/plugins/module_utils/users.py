"""The commands of etcdctl that give a cluster the wanted users. Users that others have created are left alone."""
import base64
from typing import Any, Iterator, List, Mapping, Tuple

from .etcdctl import Etcdctl

ACCESS = ("read", "write", "readwrite")  # in the order of authpb.Permission.Type
ADD_ROOT = ("user", "add", "root")  # reads the password twice
# The empty role ansible:USER says that a playbook has created the user for the inventory. It lies in the cluster, so a
# backup holds it too. It comes first and goes last, because a play may be interrupted between the two.
MARK = "ansible:"
Command = Tuple[str, ...]


def permission_commands(role: str, held: List[Any], wanted: Mapping[str, str]) -> Iterator[Command]:
    """Grants before it revokes, so that a client whose prefix is only widened or narrowed loses no call."""
    present = {}
    for permission in held:
        key, end = (base64.b64decode(permission.get(part, "")) for part in ("key", "range_end"))
        if key and list(end) == [*key[:-1], key[-1] + 1]:
            present[key.decode(errors="surrogateescape")] = ACCESS[permission.get("permType", 0)]
    for prefix, access in wanted.items():
        if present.get(prefix) != access:
            yield "role", "grant-permission", "--prefix", "--", role, access, prefix
    for prefix in present.keys() - wanted.keys():
        yield "role", "revoke-permission", "--prefix", "--", role, prefix


def commands(etcdctl: Etcdctl, wanted: Mapping[str, Any], deletes_unlisted: bool) -> Iterator[Command]:
    """The commands are the same whether or not the caller runs them."""
    users = set(etcdctl.ask_json("user", "list").get("users", []))
    roles = set(etcdctl.ask_json("role", "list").get("roles", []))
    marked = {role[len(MARK):] for role in roles if role.startswith(MARK)}
    unlisted = sorted(marked - {"root", *wanted}) if deletes_unlisted else []
    for name, rights in {**wanted, **dict.fromkeys(unlisted, "absent")}.items():
        if rights == "absent":
            if name in users:
                yield "user", "delete", name
            if MARK + name in roles:
                yield "role", "delete", MARK + name
            continue
        if name not in users and MARK + name not in roles and name != "root" and not name.endswith("-backup"):
            yield "role", "add", MARK + name
        if name not in users:
            yield ADD_ROOT if name == "root" else ("user", "add", name, "--no-password")
        role = "root" if rights == "root" else name
        if role not in roles:
            yield "role", "add", role
        if role != "root":
            permissions = etcdctl.ask_json("role", "get", role).get("perm", []) if role in roles else []
            yield from permission_commands(role, permissions, rights)
        roles.add(role)
        held = etcdctl.ask_json("user", "get", name).get("roles", []) if name in users else []
        if role not in held:
            yield "user", "grant-role", name, role
        if role != "root" and "root" in held:
            yield "user", "revoke-role", name, "root"
    if not etcdctl.ask_json("auth", "status").get("enabled"):
        yield "auth", "enable"
