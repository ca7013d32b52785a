"""Takes one step of a playbook. The step runs on the control node, and may call modules on the task's host.

Each task that touches a host is such a step, so each failure ends with the run's outcome.
"""
from __future__ import annotations

import shlex
from pathlib import Path
from typing import Any, Callable

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.plugins.action import ActionBase

from ..module_utils.host import Failure, Result
from ..plugin_utils import hosts, outcome, planning, restoring, steps
from ..plugin_utils.cluster import Cluster

STEPS: dict[str, Callable[..., Result | None]] = {
    "plan": planning.make_plan,
    "stop_survivor": restoring.stop_survivor,
    "choose_survivor": restoring.choose_survivor,
    "save_survivor": restoring.save_survivor,
    "prepare_restore": restoring.prepare,
    "commit_restore": restoring.commit,
    "stage": restoring.stage,
    "swap": restoring.swap,
    "restore_backup_settings": restoring.backup_settings,
    "restore_users": restoring.users,
    "upload": hosts.upload,
    "check_package": hosts.check_package,
    "install_package": hosts.install_package,
    "sync_time": hosts.sync_time,
    "admit_members": hosts.admit_members,
    "copy_data": hosts.copy_data,
    "set_service": hosts.set_service,
    "survey": hosts.survey,
    "configure": hosts.configure,
    "retire": hosts.retire,
    "back_up": hosts.back_up,
    "schedule_upgrade": planning.schedule_upgrade,
    "regroup": planning.regroup,
    "enrol": steps.enrol,
    "users": steps.users,
    "schedule": steps.schedule,
    "wait_until_spare": steps.wait_until_spare,
    "wait_until_serving": steps.wait_until_serving,
    "add_learner": steps.add_learner,
    "promote": steps.promote,
    "remove": steps.remove,
    "give_up_removal": steps.give_up_removal,
    "revoke": steps.revoke,
    "snapshot": steps.snapshot,
    "store_index": steps.store_index,
    "renew": steps.renew,
    "next_rotation_stage": steps.next_rotation_stage,
    "finish": steps.finish,
}
READING_STEPS = ("survey", "plan", "prepare_restore")


class ActionModule(ActionBase):  # type: ignore[misc]
    """It is also the cluster's Link."""

    def run(self, tmp: None = None, task_vars: Any = None) -> Result:
        self.host, self.task_vars = str(self._task.delegate_to or task_vars["inventory_hostname"]), task_vars
        self.passed_on: Result = {}
        arguments, cluster = dict(self._task.args), None
        try:
            cluster = Cluster(task_vars, self, arguments.pop("playbook", ""))
            result = self.take_step(cluster, **arguments)
            return {"changed": cluster.changed, **self.passed_on, **(result or {})}
        except AnsibleConnectionFailure as failure:
            self._connection._shell.tmpdir = None  # Ansible's try to remove it would hide this result
            # Ansible would blame the control node for a delegate, and skip the rescue.
            ending: Result = {"failed" if self._task.delegate_to else "unreachable": True, "msg": str(failure)}
        except (Failure, OSError, AnsibleError) as failure:
            ending = {"failed": True, "msg": str(failure)}
        if cluster and cluster.plan and not cluster.only_checks and not self._task.ignore_errors:
            ending.update(outcome=outcome.describe(cluster), _ansible_verbose_always=True)
        return ending

    def take_step(self, cluster: Cluster, step: str = "", require: str = "", host: str = "",
                  **arguments: Any) -> Result | None:
        if cluster.only_checks and step not in READING_STEPS:
            raise Failure("--check ends with the plan.")
        if require:
            cluster.require_result(require)
        if host:
            arguments["member"] = cluster.inventory[host]
        try:
            result = STEPS[step](cluster, **arguments) if step else None
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        if cluster.plan:
            outcome.note(cluster, f"{step}-{arguments['state']}" if "state" in arguments else step, host or self.host)
        return result

    def checked(self, result: Result) -> Result:
        if result.get("failed"):
            raise Failure("\n".join(str(result[key]) for key in ("msg", "module_stderr") if result.get(key)))
        self.passed_on.update({key: result[key] for key in ("warnings", "ansible_facts") if key in result})
        return result

    def call(self, module: str, **arguments: Any) -> Result:
        given = {name: value for name, value in arguments.items() if value is not None}
        full_name = module if "." in module else "coracle.etcd." + module
        return self.checked(self._execute_module(full_name, module_args=given, task_vars=self.task_vars))

    def upload(self, source: str, target: str, mode: str) -> bool:
        task = self._task.copy()
        task.args = {"src": source, "dest": target, "mode": mode}
        copy = self._shared_loader_obj.action_loader.get(
            "ansible.legacy.copy", task=task, connection=self._connection, play_context=self._play_context,
            loader=self._loader, templar=self._templar, shared_loader_obj=self._shared_loader_obj)
        return bool(self.checked(copy.run(task_vars=self.task_vars)).get("changed"))

    def login_uid(self) -> int:
        done = self._low_level_execute_command("id -u", sudoable=False)
        answer = "".join(done["stdout"].split()[-1:])
        if not answer.isdigit():
            raise Failure(f"the login cannot run commands: {done['stdout']}{done['stderr']}")
        return int(answer)

    def drop_become(self) -> None:
        self._connection.set_become_plugin(None)

    def fetch(self, source: str, target: Path) -> None:
        self._connection.fetch_file(source, str(target))

    def delete(self, path: str) -> None:
        self._low_level_execute_command("rm -f " + shlex.quote(path))
