"""Plans a playbook, or takes one of its steps on the control node."""
from __future__ import annotations

from typing import Any, Callable

from ansible.plugins.action import ActionBase

from ..module_utils.host import Failure, Result
from ..plugin_utils import planning, restoring, steps, users
from ..plugin_utils.cluster import Cluster

STEPS: dict[str, Callable[..., Result | None]] = {
    "enrol": steps.enrol,
    "schedule": steps.schedule,
    "wait_until_spare": steps.wait_until_spare,
    "wait_until_serving": steps.wait_until_serving,
    "add_learner": steps.add_learner,
    "promote": steps.promote,
    "remove": steps.remove,
    "revoke": steps.revoke,
    "snapshot": steps.snapshot,
    "store_index": steps.store_index,
    "renew": steps.renew,
    "next_rotation_stage": steps.next_rotation_stage,
    "finish": steps.finish,
    "users": users.converge,
    "prepare_restore": restoring.prepare,
    "commit_restore": restoring.commit,
}


class ActionModule(ActionBase):  # type: ignore[misc]
    def run(self, tmp: None = None, task_vars: Any = None) -> Result:
        arguments = self._task.args
        try:
            cluster = Cluster(task_vars)
            if "plan" in arguments:
                result = planning.make_plan(cluster, arguments["plan"])
            elif "require" in arguments:
                cluster.require_result(arguments["require"])
                result = {}
            else:
                cluster.require_plan()
                hosts = [cluster.inventory[arguments["host"]]] if "host" in arguments else []
                result = STEPS[arguments["step"]](cluster, *hosts) or {}
        except (Failure, OSError) as failure:
            return {"failed": True, "msg": str(failure)}
        return {"changed": cluster.changed, **result}
