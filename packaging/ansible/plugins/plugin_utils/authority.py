"""Certificates. Each generation of the CAs has a folder pki-N, in which `etcdutl cert` works."""
from __future__ import annotations

from pathlib import Path

from ..module_utils import files
from .cluster import Cluster
from .record import CLIENTS_SWITCHED, MEMBERS_SWITCHED


def folder_of(cluster: Cluster, generation: int) -> Path:
    return cluster.folder / f"pki-{generation}"


def trusted_folders(cluster: Cluster) -> list[Path]:
    return [folder_of(cluster, generation) for generation in cluster.record.trusted_generations()]


def bundle(cluster: Cluster, file: str) -> bytes:
    return b"".join((folder / file).read_bytes() for folder in trusted_folders(cluster))


def pair(cluster: Cluster, name: str, switches_at: int) -> bytes:
    folder = folder_of(cluster, cluster.record.generation_from(switches_at))
    return (folder / f"{name}.crt").read_bytes() + (folder / f"{name}.key").read_bytes()


def client_names(cluster: Cluster) -> list[str]:
    return ["root", *(name for name, rights in cluster.options.mapping("users").items() if rights != "absent")]


def contents_of(folder: Path) -> dict[Path, bytes]:
    """The certificates and revocation lists."""
    return {path: path.read_bytes() for path in folder.glob("*.cr[tl]")}


def create(cluster: Cluster, folder: Path) -> None:
    members = cluster.record.addresses
    clients = client_names(cluster) + [name + "-backup" for name in members]
    before = contents_of(folder)
    cluster.run("etcdutl", "cert", "create", folder, *(f"{name}={address}" for name, address in members.items()),
                "--clients", ",".join(clients))
    cluster.changed |= contents_of(folder) != before


def issue(cluster: Cluster) -> None:
    """Makes the certificates that are missing, and writes the clients' files."""
    for folder in trusted_folders(cluster):
        create(cluster, folder)
    (cluster.folder / "clients").mkdir(0o700, exist_ok=True)
    cluster.write("clients/ca.crt", bundle(cluster, "ca.crt"))
    for name in client_names(cluster):
        cluster.write(f"clients/{name}.pem", pair(cluster, name, CLIENTS_SWITCHED))


def revoke(cluster: Cluster, name: str) -> None:
    """Also deletes the files, so that the next holder of the name gets new keys. The caller saves the record."""
    for folder in trusted_folders(cluster):
        paths = [folder / (name + use + kind) for kind in (".key", ".crt") for use in ("-backup", "-peer", "")]
        is_present = any(path.exists() for path in paths)
        is_recorded = f" {name}\n" in files.read(folder / "issued.txt")
        if is_recorded or paths[-1].exists():
            cluster.run("etcdutl", "cert", "revoke", folder, name)
        for path in paths:
            path.unlink(missing_ok=True)
        cluster.record.edition += is_present
    (cluster.folder / f"clients/{name}.pem").unlink(missing_ok=True)


def member_files(cluster: Cluster, name: str) -> dict[str, bytes]:
    return {**{file: bundle(cluster, file) for file in ("ca.crt", "ca.crl", "peer-ca.crt", "peer-ca.crl")},
            "edition": b"%d\n" % cluster.record.edition,
            "server.pem": pair(cluster, name, MEMBERS_SWITCHED),
            "peer.pem": pair(cluster, name + "-peer", MEMBERS_SWITCHED),
            "backup.pem": pair(cluster, name + "-backup", CLIENTS_SWITCHED)}
