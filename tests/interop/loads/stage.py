"""Plays one plan on one server, and leaves the outcome and the members' logs in a folder.

    stage.py PLAN SERVER SWITCH SLOW_SYNC FOLDER enforced|imitated subject|reference

loads_test.py runs it through harness/plays.py. An imitated memory limit is one that the members see, but can exceed.
Only the subject's members must survive, and only their answers are checked. The members' data lie on the disk,
because files in memory would count towards their limit.
"""
import base64
import contextlib
import dataclasses
import json
import os
import shutil
import signal
import sys
import threading
import time
from pathlib import Path

from filling import Filling
from outcome import calls_in, wrong_answers
from plan import MODEST_DEADLINE_S, plan_of

from harness import control_groups, disks, foreign, memory
from harness.cluster import Cluster, Member
from harness.namespaces import FarMember, Orders, net_up
from harness.plays import HUNG_MS, MTU, Actor, begin_stage, enable_users, enter_hub, post, put_leader_first
from harness.verdict import fail
from harness.waiting import wait_for

PREFIX = "loads"
STEP_S = 0.05
PROBE_EVERY_S = 0.5
FILLING_SYNC_MS = 1000  # so that the queues hardly drain


class Host(FarMember):
    def __init__(self, cluster, number, server, slow_sync, folder):
        super().__init__(cluster, number, server, PREFIX)
        self.log_path, self.dir = str(folder / (self.name + ".log")), str(folder / (self.name + ".data"))
        self.syncs = disks.SlowSyncs(self, slow_sync)
        self.group, self.called_at = None, self.client

    def inside(self):
        """The words before a command on this host. `ip netns exec` would hide the control groups."""
        return ["nsenter", "--net=/run/netns/" + self.space]

    def args(self):
        return self.inside() + Member.args(self)

    def serve_tls(self):
        """On a second port, so that the stage's own calls need none."""
        self.called_at = self.client.replace(":2379", ":2378")
        self.flags = ["--auto-tls", "--listen-client-urls=http://%s,https://%s" % (self.client, self.called_at)]

    def limit(self, limit_bytes, is_enforced):
        if is_enforced:
            self.group = memory.make_group(limit_bytes)
            self.wrapper += memory.joining(self.group)
        else:
            folder = os.path.join(self.cluster.dir, self.name)
            os.mkdir(folder)
            self.wrapper += control_groups.made_up_host(folder, {"memory.max": limit_bytes})

    def used_kib(self):
        return self.memory_kib() + self.memory_kib("VmSwap") if self.alive() else 0

    def waited_s(self):
        """The longest that one of its threads has waited for a processor, in all."""
        with contextlib.suppress(OSError):
            return max(int((task / "schedstat").read_text().split()[1]) for task, _ in memory.threads(self)) / 1e9
        return 0

    def close(self):
        if self.alive():
            self.kill()
        if self.group:
            self.group.rmdir()
        shutil.rmtree(self.dir, ignore_errors=True)


class DiskProbe(threading.Thread):
    """Finds how long the machine's real disk takes for a sync."""

    def __init__(self, path):
        super().__init__(daemon=True)
        self.path, self.longest_s, self.ended = path, 0, threading.Event()

    def run(self):
        with open(self.path, "wb", buffering=0) as file:
            while not self.ended.wait(PROBE_EVERY_S):
                began = time.monotonic()
                file.write(b".")
                os.fdatasync(file.fileno())
                self.longest_s = max(self.longest_s, time.monotonic() - began)

    def finish(self):
        self.ended.set()
        self.join()
        return self.longest_s


class Stage:
    def __init__(self, plan, server, switch, slow_sync, folder):
        self.plan, self.folder = plan, folder
        self.links = Orders(net_up(switch, PREFIX, plan.members, MTU))
        enter_hub(PREFIX)
        self.cluster = Cluster(server, 0, flags=["--bcrypt-cost=4"])
        self.members = self.cluster.members = [Host(self.cluster, n, server, slow_sync, folder) for n in range(plan.members)]
        self.tokens = {"app": "", "root": ""}
        self.most_mib = 0  # that a member may take; 0: not checked

    def prepare(self, is_enforced):
        self.most_mib = self.plan.memory_mib if is_enforced else 0
        for member in self.members:
            member.environment["CORACLE_FRONTS"] = str(self.plan.fronts)
            member.environment["MALLOC_PERTURB_"] = "0"  # it would touch the spare room of every buffer
            if self.plan.tls:
                member.serve_tls()
            if self.plan.memory_mib:
                member.limit(self.plan.memory_mib << 20, is_enforced)
        self.cluster.start()
        wait_for(lambda: put_leader_first(self.members), "a leader")
        if self.plan.users:
            enable_users(self.members)
            self.tokens = {name: post(self.members[0], "auth/authenticate", name=name, password=name)["token"]
                           for name in self.tokens}

    def actor(self, number, **clients):
        """It runs on its member's host, so that its bytes do not pass the switch."""
        member = self.members[number]
        return Actor(*member.inside(), foreign.program("go-loads"),
                     json.dumps({"address": member.called_at, "tls": self.plan.tls, "token": self.tokens["app"], **clients}))

    def inflict(self, plan):
        self.links.set_all(plan.members, kbit=1000 * plan.link_mbit)
        for member in self.members:
            member.syncs.take(plan.sync_ms)
        if plan.hung == "disk":
            self.members[2].syncs.take(HUNG_MS)
        self.members[-1].signal(signal.SIGSTOP if plan.hung == "process" else signal.SIGCONT)

    def play(self, is_subject):
        plan, probe = self.plan, DiskProbe(self.folder / "probe")
        greedy = self.actor(plan.greedy_at, greedy=[
            dataclasses.asdict(client) | {"name": name} for name, client in plan.greedy_by_name.items()])
        modest = self.actor(plan.modest_at, modest={"seconds": plan.seconds, "deadline": MODEST_DEADLINE_S,
                                                    "roleChanges": plan.role_changes, "rootToken": self.tokens["root"]})
        self.inflict(plan)
        probe.start()
        if plan.pause_s:
            self.members[plan.greedy_at].signal(signal.SIGSTOP)
        greedy.cue()
        if plan.pause_s:
            time.sleep(plan.pause_s)
            self.members[plan.greedy_at].signal(signal.SIGCONT)
        filling = Filling(self.members[plan.greedy_at], plan)
        if plan.fills_first:
            self.inflict(dataclasses.replace(plan, sync_ms=FILLING_SYNC_MS))
            filling.run(greedy.cue, is_subject)
            self.inflict(plan)
        waited_s = [member.waited_s() for member in self.members]
        modest.cue()
        late_s, peak_kib = 0, filling.peak_kib
        while not modest.has_spoken():
            due = time.monotonic() + STEP_S
            time.sleep(STEP_S)
            late_s = max(late_s, time.monotonic() - due)
            peak_kib = max(peak_kib, *(member.used_kib() for member in self.members))
        sync_s = probe.finish()
        waited_s = max(0, *(member.waited_s() - before for member, before in zip(self.members, waited_s)))
        greedy.cue()
        return {"journal": modest.journal() + greedy.journal(), "late_s": late_s, "waited_s": waited_s,
                "sync_s": sync_s, "peak_mib": peak_kib >> 10, "fills": filling.most}

    def stored_versions(self):
        """None while the members are still busy with the load's remains."""
        key, end = (base64.b64encode(text).decode() for text in (b"/once/", b"/once0"))
        with contextlib.suppress(OSError):
            answer = post(self.members[0], "kv/range", self.tokens["app"], key=key, range_end=end, keys_only=True)
            return [(base64.b64decode(kv["key"]).decode(), int(kv["version"])) for kv in answer.get("kvs", ())] or [("", 0)]
        return None

    def check(self, facts):
        self.inflict(dataclasses.replace(self.plan, sync_ms=0, link_mbit=0, hung=""))
        versions = wait_for(lambda: not self.all_alive() or self.stored_versions(), "a read after the load")
        for number, member in enumerate(self.members):
            if member.group and memory.has_killed(member.group):
                member.may_exit(-signal.SIGKILL)
                fail("member %d was killed for exceeding %d MiB" % (number, self.plan.memory_mib))
        if 0 < self.most_mib < facts["peak_mib"]:  # the machine has swap
            fail("a member took %d of %d MiB" % (facts["peak_mib"], self.most_mib))
        if self.all_alive():
            for answer in sorted(set(wrong_answers(self.plan, calls_in(facts["journal"]), dict(versions)))):
                fail(answer)

    def all_alive(self):
        return all(member.alive() for member in self.members)

    def close(self):
        for member in self.members:
            member.close()


def main(plan, server, switch, slow_sync, folder, limit, role):
    begin_stage()
    with contextlib.closing(Stage(plan_of(plan), server, switch, slow_sync, Path(folder))) as stage:
        stage.prepare(limit == "enforced")
        facts = stage.play(role == "subject")
        Path(folder, "outcome").write_text(json.dumps(facts))
        if role == "subject":
            stage.check(facts)
        else:
            for member in stage.members:
                member.may_exit(-signal.SIGKILL)


if __name__ == "__main__":
    main(*sys.argv[1:])
