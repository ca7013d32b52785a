"""The commands of etcdctl that give a cluster the wanted users. Other users are left alone."""
import base64
from typing import Any, Iterator, List, Mapping, Tuple

from .etcdctl import Etcdctl

ACCESS = ("read", "write", "readwrite")  # in the order of authpb.Permission.Type
ADD_ROOT = ("user", "add", "root", "--interactive=false")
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


def commands(etcdctl: Etcdctl, wanted: Mapping[str, Any]) -> Iterator[Command]:
    """The commands are the same whether or not the caller runs them."""
    users = set(etcdctl.ask_json("user", "list").get("users", []))
    roles = set(etcdctl.ask_json("role", "list").get("roles", []))
    for name, rights in wanted.items():
        if rights == "absent":
            if name in users:
                yield "user", "delete", name
            continue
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
