"""What the control node remembers of a cluster, in the file record.json of the cluster's folder."""
from __future__ import annotations

import json
import secrets
import time
from dataclasses import asdict, dataclass, field
from enum import IntEnum
from pathlib import Path
from typing import Any

from ..module_utils import files
from ..module_utils.host import Failure

# The stages in which the CAs are replaced. Each is recorded, and reaches all hosts, before the next begins.
STEADY = 0
BOTH_TRUSTED = 1
CLIENTS_SWITCHED = 2
MEMBERS_SWITCHED = 3
OLD_DROPPED = 4


class Restore(IntEnum):
    """How far the recorded restore has come."""
    NONE = 0
    COMMITTED = 1  # the hosts swap their data, and no member has started
    SWAPPED = 2
    SERVING = 3  # a majority serves, with its users
    CONFIGURED = 4  # each host has its new keys and settings


def new_label() -> str:
    return time.strftime("%Y%m%dT%H%M%SZ-", time.gmtime()) + secrets.token_hex(4)


@dataclass
class Record:
    token: str = ""  # marks the cluster's hosts
    initial_cluster: str = ""  # empty once the cluster has served; no playbook bootstraps it after that
    addresses: dict[str, str] = field(default_factory=dict)  # of the members that have certificates, by name
    replicas: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    leaving: dict[str, str] = field(default_factory=dict)  # the old IDs of members, until their keys are revoked
    replacing: list[str] = field(default_factory=list)  # the old member is gone; its successor may not be complete
    generation: int = 1  # of the CAs
    rotation: int = STEADY
    edition: int = 0  # counts revocations and stages of rotations; a host with a higher one exposes an old record
    restore: dict[str, Any] = field(default_factory=dict)  # from its commit until a run of restore has finished
    restored_revision: int = 0

    @classmethod
    def load(cls, folder: Path) -> Record:
        path = folder / "record.json"
        try:
            return cls(**json.loads(path.read_text()))
        except (FileNotFoundError, NotADirectoryError):
            return cls()
        except (ValueError, TypeError) as error:
            raise Failure(f"{path} is damaged, or a later release has written it: {error}") from error

    def save(self, folder: Path) -> bool:
        return files.write(folder / "record.json", json.dumps(asdict(self), indent=2, sort_keys=True).encode())

    # Only these two know the stage's keys.
    @property
    def restore_stage(self) -> Restore:
        if not self.restore:
            return Restore.NONE
        if not self.restore.get("serves"):
            return Restore.COMMITTED if self.restore.get("is_unstarted") else Restore.SWAPPED
        return Restore.SERVING if self.restore.get("awaits_hosts") else Restore.CONFIGURED

    def note_restore(self, stage: Restore) -> bool:
        """The work of this stage is done. Returns whether that is news."""
        keys = {Restore.COMMITTED: {"is_unstarted": True, "awaits_hosts": True},
                Restore.SWAPPED: {"is_unstarted": False},
                Restore.SERVING: {"serves": True},
                Restore.CONFIGURED: {"awaits_hosts": False}}[stage]
        if not self.restore or all(self.restore.get(key, False) == value for key, value in keys.items()):
            return False
        self.restore.update(keys)
        return True

    def begin_next_stage(self) -> None:
        self.rotation += 1
        self.edition += 1

    def generation_from(self, stage: int) -> int:
        """The generation of something that changes at this stage of a rotation."""
        return self.generation + (self.rotation >= stage)

    def trusted_generations(self) -> range:
        return range(self.generation_from(OLD_DROPPED), self.generation_from(BOTH_TRUSTED) + 1)
