"""What the control node remembers of a cluster, in the file record.json of the cluster's folder."""
from __future__ import annotations

import json
import secrets
import time
from dataclasses import asdict, dataclass, field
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

    def begin_next_stage(self) -> None:
        self.rotation += 1
        self.edition += 1

    def generation_from(self, stage: int) -> int:
        """The generation of something that changes at this stage of a rotation."""
        return self.generation + (self.rotation >= stage)

    def trusted_generations(self) -> range:
        return range(self.generation_from(OLD_DROPPED), self.generation_from(BOTH_TRUSTED) + 1)
