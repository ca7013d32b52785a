"""Refuses a playbook, or says what it will do. Planning changes no host and not the record."""
from __future__ import annotations

import re
from dataclasses import asdict, dataclass, field

from ..module_utils import files, network
from ..module_utils.host import Failure, Result, is_older
from . import authority, identity, report, restoring, settings, variables
from .cluster import Cluster, Listed, find, hosts_of, parse_members
from .inventory import PEER_PORT, Member, refuse, url
from .record import Restore, new_label


@dataclass
class Plan:
    """The lists hold the inventory's names of hosts."""
    hosts: list[str]  # get keys and settings
    enrol: list[str] = field(default_factory=list)  # are to be members, with the inventory's address and role
    start: list[str] = field(default_factory=list)  # start together, without asking the cluster
    restart: list[str] = field(default_factory=list)  # restart together, because no member serves
    missed: list[str] = field(default_factory=list)  # are members that this run cannot reach
    packages: dict[str, str] = field(default_factory=dict)
    takeovers: dict[str, str] = field(default_factory=dict)  # second packages, for hosts with an RPM of etcd
    bootstraps: bool = False
    rotates: bool = False
    target: str = ""  # the name of the member to replace or remove
    target_leaves: bool = False
    target_id: str = ""
    stop: list[str] = field(default_factory=list)  # the target's host, if it stops before the removal
    retire: list[str] = field(default_factory=list)  # the target's host, if it has our files
    survivors: list[str] = field(default_factory=list)  # stop, and the one with the newest data is restored
    admit_members: list[str] = field(default_factory=list)  # open the clients' port for the other members
    label: str = field(default_factory=new_label)


# ---- Checks that several playbooks share ----


def check_record(cluster: Cluster, members: list[Member], playbook: str) -> None:
    record = cluster.record
    if record.token or playbook != "restore":
        refuse((m.host for m in members if m.survey.token not in ("", record.token, *record.restore.get("tokens", []))),
               f"belongs to a cluster whose folder is not {cluster.folder}. Set coracle_dir, or copy the folder back.")
    if playbook != "restore":
        # Until each host has its new keys and settings, only a lost host justifies another playbook.
        needed = Restore.SERVING if playbook in ("replace", "remove") else Restore.CONFIGURED
        if Restore.NONE < record.restore_stage < needed:
            raise Failure("A restore is not complete. Run restore again.")
        if record.initial_cluster and playbook != "deploy":
            raise Failure("The first deploy is not complete. Run deploy again.")
        if not record.token and not cluster.by_hand and playbook != "deploy":
            raise Failure(f"{cluster.folder} holds no cluster that these playbooks have deployed.")
    if record.token:
        refuse((str(folder) for folder in authority.trusted_folders(cluster)
                if not (folder / "ca.key").exists() or not (folder / "peer-ca.key").exists()),
               "the CAs' keys are missing. Copy them back.")
        refuse((m.host for m in members if m.survey.token == record.token and m.survey.edition > record.edition),
               f"has newer CAs or revocations than {cluster.folder}, which would let retired keys in again. Use the "
               "newest copy of that folder.")


def require_up(members: list[Member]) -> None:
    down = [member for member in members if not member.is_up]
    refuse(hosts_of(down), "cannot be reached, or the login cannot become root. Fix that, or use replace or remove. "
           f"If a majority is lost, use {restoring.FROM_SURVIVOR}. For a restore, leave lost hosts out, or give "
           "them new addresses." + "".join(f"\n{m.host}: {m.get('surveyed', {}).get('msg')}" for m in down))


def member_list(members: list[Member]) -> list[Listed]:
    for member in members:
        if member.survey.listed:
            return parse_members(member.survey.listed)
    states = [f"{m.host}: {line}" for m in members for line in
              (m.survey.problems if m.survey.runs else ["the member is stopped" if m.is_up else "cannot be reached"])]
    raise Failure("No member answers with a quorum. Start the stopped members, or correct the login. If a majority is "
                  f"lost for good, use {restoring.FROM_SURVIVOR}.\n" + "\n".join(states))


def require_own_settings(members: list[Member], joining: list[Member]) -> None:
    """For the hosts of a cluster that was set up by hand."""
    refuse((m.host for m in members if not m.survey.by_hand),
           "has no settings of etcd. This cluster was set up by hand, so install the package there, give the host its "
           "settings and certificates, and do not start it.")
    refuse((m.host for m in members if not m.survey.has_programs), "has etcd. Use upgrade first.")
    refuse((m.host for m in members if m.survey.own.get("wal-dir") or
            m.survey.own.get("force-new-cluster", "").lower() in ("true", "t", "1")),
           "has --wal-dir or --force-new-cluster, which these playbooks do not support.")
    refuse((m.host for m in members if len(members) > 1 and re.search(r"//(localhost|127\.[\d.]+):", m.peer_url)),
           "has no peer URL in its settings, or a loopback address. Set ETCD_INITIAL_ADVERTISE_PEER_URLS.")
    refuse((m.host for m in joining if "config-file" in m.survey.own and "join" not in m.survey.own),
           "has a configuration file, which overrules all other settings. Add `join: PEER_URL_OF_A_MEMBER` to it.")


def require_our_layout(members: list[Member]) -> None:
    for member in members:
        if member.survey.other_data and not (member.survey.token and member.survey.has_data):
            raise Failure(f"{member.host} has data of etcd in {', '.join(member.survey.other_data)}. To keep that "
                          "cluster, use upgrade. Otherwise correct coracle_data_dir, or move the data away.")
    refuse((m.host for m in members if m.survey.is_data_dir_shared and not m.survey.has_data),
           "has others' files in coracle_data_dir, which only the user etcd may enter. Name a folder inside it.")
    refuse((m.host for m in members if m.survey.has_foreign_unit),
           "has an etcd.service that is not that of our package. Use upgrade, or uninstall that etcd.")


def require_no_stranger(members: list[Member]) -> None:
    require_our_layout(members)
    refuse((m.host for m in members if not m.survey.token and (m.survey.has_data or m.survey.runs)),
           "has data of etcd that these playbooks have not set up. Use upgrade, or move the data away.")
    refuse((m.host for m in members if m.survey.has_data and m.survey.name != m.name),
           "has the data of a member with another name. Correct the inventory.")


def require_all_in_inventory(listed: list[Listed], members: list[Member]) -> None:
    found = [find(listed, member) for member in members]
    refuse((entry.name or entry.peer_urls[0] for entry in listed if entry not in found),
           "is a member, but not in the inventory. Add it there, or use remove.")


def require_not_removed(cluster: Cluster, members: list[Member]) -> None:
    refuse((m.host for m in members if m.name in cluster.record.removed),
           "was removed. Delete it from the inventory, or bring it back with replace.")


def require_same_addresses(cluster: Cluster, members: list[Member]) -> None:
    refuse((m.host for m in members if cluster.record.addresses.get(m.name, m.address) != m.address),
           "has a new address. Use replace.")


def missing_packages(members: list[Member]) -> dict[str, str]:
    return {member.host: member.package() for member in members if not member.survey.version}


def plan_for_reachable(cluster: Cluster, members: list[Member], target: str = "") -> Plan:
    """For work that must not wait for a host that is down."""
    others = {name: address for name, address in cluster.record.addresses.items() if name != target}
    ready = [m for m in members if others.get(m.name) == m.address and m.survey.token and m.survey.name == m.name]
    if others and not ready:
        raise Failure(f"The inventory leads to none of {', '.join(sorted(others))}, the members in {cluster.folder}. "
                      "Check the login, the addresses and coracle_dir.")
    require_our_layout(ready)
    return Plan(hosts_of(ready), missed=sorted(others.keys() - {m.name for m in ready}), target=target)


# ---- The playbooks ----


def check_membership(cluster: Cluster, members: list[Member], listed: list[Listed]) -> None:
    require_all_in_inventory(listed, members)
    refuse((name for name, old in cluster.record.leaving.items() if old not in [entry.id for entry in listed]),
           "its removal is not complete. Run remove or replace again.")
    for member in members:
        entry = find(listed, member)
        if entry and entry.name and not member.survey.has_data:
            raise Failure(f"{member.host} has lost its data. Use replace.")
        if not entry and member.survey.has_data:
            raise Failure(f"{member.host} has data, but is no member. Use replace or remove.")
        if entry and member.is_replica and not entry.is_learner:
            raise Failure(f"{member.host} votes. Use replace to make it a read replica.")


def deploy(cluster: Cluster, members: list[Member]) -> Plan:
    record = cluster.record
    require_up(members)
    require_no_stranger(members)
    require_not_removed(cluster, members)
    with_data = [member for member in members if member.survey.has_data]
    plan = Plan(hosts_of(members), hosts_of(members), hosts_of(with_data), packages=missing_packages(members))
    if not record.token or record.initial_cluster:
        if with_data and record.initial_cluster != settings.initial_cluster(members):
            raise Failure(f"The first deploy began with {record.initial_cluster}. Complete it with those hosts, or "
                          "stop the members and move their data away.")
        plan.bootstraps, plan.start = True, hosts_of(member for member in members if not member.is_replica)
        plan.restart = hosts_of(m for m in with_data if m.survey.new_settings)
        return plan
    if not with_data:
        raise Failure(f"{cluster.folder} belongs to a cluster that has run, but no host has its data. Use restore. "
                      "For a new cluster on new hosts, set coracle_dir.")
    refuse(record.addresses.keys() - {member.name for member in members},
           "is a member, but not in the inventory. Add it there, or use remove.")
    require_same_addresses(cluster, members)
    if not any(member.survey.listed for member in members):
        voters = [m for m in members if m.name in record.addresses and m.name not in record.replicas]
        can_help = any(m.survey.new_settings or not m.survey.cluster_id for m in with_data)
        if 2 * sum(m.survey.has_data for m in voters) <= len(voters) and not can_help:
            raise Failure(f"Only {', '.join(hosts_of(with_data))} has data, which is no majority. If the other disks "
                          f"are lost for good, use {restoring.FROM_SURVIVOR}.")
        # Without the member list, only start the stopped members, and admit nobody.
        plan = plan_for_reachable(cluster, with_data)
        plan.start, plan.missed = plan.hosts, [member.host for member in members if member.host not in plan.hosts]
        if all(member.survey.runs for member in with_data):
            plan.restart = hosts_of(m for m in with_data if m.survey.new_settings)
        if not cluster.options.flag("allow_downtime"):
            refuse(plan.restart, "no member answers, so the new settings must restart all at once. To accept that, "
                   "add -e coracle_allow_downtime=true.")
        return plan
    check_membership(cluster, members, member_list(members))
    return plan


def require_whole_cluster(members: list[Member]) -> None:
    listed = member_list(members)
    for member in members:
        entry = find(listed, member)
        if not entry or not entry.client_urls:
            raise Failure("\n".join([f"{member.host} is no member.", *member.survey.problems]))
    require_all_in_inventory(listed, members)


def upgrade(cluster: Cluster, members: list[Member]) -> Plan:
    require_up(members)
    require_not_removed(cluster, members)
    for member in members:
        survey = member.survey
        has_data = survey.has_data or (not survey.token and (survey.has_open_log or survey.other_data))
        if not has_data or (survey.runs and not survey.has_open_log):
            raise Failure(f"{member.host} has no data of a running or stopped etcd.service, so a restart could "
                          "bootstrap a new cluster there. Replace that member first.")
    refuse((m.host for m in members if not m.survey.runs and not m.survey.token), "start etcd.service first.")
    if all(member.survey.has_programs for member in members):
        require_whole_cluster(members)
    stopped_first = sorted(members, key=lambda member: member.survey.runs)
    return Plan(hosts_of(stopped_first), start=hosts_of(m for m in members if not m.survey.runs),
                packages={member.host: member.package() for member in members},
                admit_members=hosts_of(m for m in members if m.survey.shuts_out_members and m.flag("firewall", True)),
                takeovers={m.host: m.takeover_package() for m in members
                           if m.survey.has_etcd_rpm and not m.survey.version})


def schedule_upgrade(cluster: Cluster) -> Result:
    """Completes the plan. Only now do the hosts know the package's version, and have an etcdctl of ours."""
    members = cluster.planned("hosts")
    require_up(members)
    identity.require_one_cluster(members)
    require_whole_cluster(members)
    versions = [(m, m.get("checked").get("version", m.survey.version)) for m in members]
    older = [f"{m.host} from {m.survey.version} to {new}" for m, new in versions if is_older(new, m.survey.version)]
    return {"due": hosts_of(m for m in members if m.get("checked")["due"] or not m.survey.runs),
            "via": next(m.host for m in reversed(members) if m.survey.listed),
            "questions": report.question(cluster, f"This is a downgrade: {', '.join(older)}. The older release may "
                                         "lack settings and fixes that the cluster relies on.") if older else []}


def renew(cluster: Cluster, members: list[Member]) -> Plan:
    """Does not ask the cluster, because its certificates may have expired."""
    plan = plan_for_reachable(cluster, members)
    plan.rotates = cluster.options.flag("new_ca") or bool(cluster.record.rotation)
    if plan.rotates:
        refuse(plan.missed, "cannot be reached, and would not trust the new CAs. Bring it back, or use replace.")
        refuse((m.host for m in members if m.host in plan.hosts and not (m.survey.runs and m.survey.has_data)),
               "does not run. Use deploy or replace first.")
    return plan


def named_member(cluster: Cluster, members: list[Member]) -> tuple[str, Member | None]:
    word = str(cluster.options.get("member", ""))
    if not word:
        raise Failure("Name the member: -e coracle_member=NAME.")
    return word, next((m for m in members if word in (m.host, m.name)), None)


def plan_departure(cluster: Cluster, members: list[Member], is_replaced: bool) -> tuple[Plan, Member | None]:
    record, (word, member) = cluster.record, named_member(cluster, members)
    name = member.name if member else word
    plan = plan_for_reachable(cluster, members, name)
    listed = member_list([m for m in members if m.host in plan.hosts] or members)
    old_url = url(record.addresses.get(name, ""), PEER_PORT)
    entry = next((each for each in listed if each.name == name or old_url in each.peer_urls), None)
    if not entry and name not in [*record.addresses, *record.removed]:
        raise Failure(f"{word} has never been a member.")
    if is_replaced and member and name in record.replacing:
        successor_is_lost = entry and (old_url != member.peer_url or (entry.name and not member.survey.has_data))
        if not successor_is_lost:
            return plan, member
    other_voters = sum(not each.is_learner for each in listed if each is not entry)
    if not other_voters:
        raise Failure(f"{name} is the only voter.")
    plan.target_leaves, plan.target_id = True, entry.id if entry else ""
    if member and member.survey.token and member.survey.name == name:
        plan.retire = [member.host]
        # One of two voters must run, because its own removal needs its vote.
        plan.stop = plan.retire if entry and member.survey.runs and (entry.is_learner or other_voters > 1) else []
    return plan, member


def remove(cluster: Cluster, members: list[Member]) -> Plan:
    return plan_departure(cluster, members, is_replaced=False)[0]


def replace_by_hand(cluster: Cluster, members: list[Member]) -> Plan:
    """Needs no record: the member list shows how far an interrupted run has come."""
    word, member = named_member(cluster, members)
    if not member:
        raise Failure(f"{word} is not in the inventory.")
    require_up([member])
    others = [m for m in members if m is not member and m.survey.by_hand]
    require_own_settings([member, *others], [member])
    listed = member_list(others)
    own = find(listed, member)
    entry = own or next((each for each in listed if each.name in (member.name, word)), None)
    if entry in [find(listed, m) for m in others] and entry:
        raise Failure(f"{entry.name} is the member of another host in the inventory.")
    if not own and member.survey.has_data and (entry or member.survey.listed):
        raise Failure(f"{member.host} has data, but the cluster does not list {member.peer_url}. It may belong to "
                      "another cluster. Correct the inventory, or move the data away.")
    known_peers = member.survey.own.get("initial-cluster", "") + member.survey.own.get("join", "")
    if not own and not any(each.peer_urls[0] in known_peers for each in listed):
        raise Failure(f"The settings of {member.host} name no member of this cluster, so it may belong to another "
                      "cluster. Correct the inventory, or give the host ETCD_JOIN.")
    if not entry:  # else the lost member would stay, beside one with a new name
        require_all_in_inventory(listed, members)
    if own and own.is_learner and not own.name:
        entry = None
    other_voters = sum(not each.is_learner for each in listed if each is not entry)
    stops = own and entry and member.survey.runs and (entry.is_learner or other_voters > 1)
    return Plan(hosts_of([*others, member]), [member.host], target=member.name, target_leaves=bool(entry),
                target_id=entry.id if entry else "", stop=[member.host] if stops else [],
                retire=[member.host] if entry or not own else [])


def replace(cluster: Cluster, members: list[Member]) -> Plan:
    if cluster.by_hand:
        return replace_by_hand(cluster, members)
    plan, member = plan_departure(cluster, members, is_replaced=True)
    if not member or not member.is_up:
        raise Failure(f"{plan.target} cannot be reached. Give it the address of its new host in the inventory.")
    require_no_stranger([member])
    plan.hosts.append(member.host)
    plan.enrol, plan.packages = [member.host], missing_packages([member])
    return plan


def compare_with_serving(listed: list[Listed], members: list[Member]) -> None:
    found, voters = [find(listed, m) for m in members], [entry for entry in listed if not entry.is_learner]
    if 2 * sum(entry not in found for entry in voters) > len(voters):
        raise Failure("The cluster still serves outside the inventory. Add its hosts, or stop them first.")
    for member, entry in zip(members, found):
        if member.survey.token or not member.survey.is_configured:
            continue
        if not entry and member.survey.has_data:
            raise Failure(f"{member.host} has data, but is no member. It may belong to another cluster. Correct the "
                          "inventory, or move the data away.")
        if entry and member.peer_url.split(",")[0] not in entry.peer_urls:
            raise Failure(f"{member.host} has another peer URL in its settings than in the member list.")


def restore(cluster: Cluster, members: list[Member]) -> Plan:
    require_up(members)
    plan = Plan(hosts_of(members), hosts_of(members), hosts_of(m for m in members if not m.is_replica))
    plan.survivors = hosts_of(restoring.survivors(cluster, members))
    for answer in {member.survey.listed for member in members} - {""}:
        compare_with_serving(parse_members(answer), members)
    if cluster.by_hand:
        require_own_settings(members, [m for m in members if m.is_replica])
        refuse((m.host for m in members if m.survey.is_learner and not m.is_replica and m.get("replica") is None),
               "is a learner. Set coracle_replica to true, or to false if it shall vote.")
        return plan
    require_our_layout(members)
    refuse((m.host for m in members if m.survey.by_hand and m.survey.is_configured and m.survey.has_data and
            "tokens" not in cluster.record.restore),
           "was set up by hand, unlike the other hosts. Correct the inventory, or move its data away.")
    outsiders = identity.outsiders(cluster.record, members)
    if outsiders and cluster.folder != identity.named_folder(cluster.options):  # the hosts have not probed them
        raise Failure(f"Most members of {cluster.folder} are not in the inventory. If that is meant, set coracle_dir.")
    running = {*network.members_among(outsiders, files.read(cluster.folder / "clients/ca.crt")),
               *(address for m in members for address in m.survey.outsiders if address in outsiders)}
    if 2 * len(running) > len(cluster.voter_urls(PEER_PORT)):
        raise Failure(f"The cluster of {cluster.folder} still serves outside the inventory, at "
                      f"{', '.join(sorted(running))}. Stop it first. For a second cluster, set coracle_dir.")
    plan.packages = missing_packages(members)
    return plan


PLANNERS = {planner.__name__: planner for planner in (deploy, upgrade, renew, replace, remove, restore)}


def routes(cluster: Cluster, plan: Plan) -> Result:
    """The host that runs etcdctl, and the members that it asks. If that host serves, it also gets each change first."""
    members = [cluster.inventory[host] for host in plan.hosts]
    voters = [m for m in members if not m.is_replica and m.name != plan.target] or members
    via = min(voters, key=lambda m: (not m.survey.listed, not m.survey.runs, not m.survey.has_data))
    has_canary = via.serves and not (plan.bootstraps or cluster.by_hand or cluster.playbook == "restore")
    if cluster.playbook == "upgrade":
        return {"via": via.host, "endpoints": [m.survey.client_url for m in voters]}
    return {"via": via.host, "has_canary": has_canary, "endpoints": [m.client_url for m in voters]}


def regroup(cluster: Cluster) -> Result:
    """A restore or a replacement has stopped members, and one host's failure must not keep the others stopped.
    Returns the plan without work for the hosts that could not be configured."""
    plan, behind = cluster.plan, cluster.behind("configured")
    voters = [m for m in cluster.planned("hosts") if m.host not in behind and m.client_url in plan["endpoints"]]
    is_replacing = cluster.playbook == "replace" and not set(plan["enrol"]) & set(behind)
    if not (behind and voters and (is_replacing or (cluster.playbook == "restore" and cluster.has_started_majority()))):
        cluster.require_result("configured")
        return dict(plan)
    return {**plan, **{key: [host for host in plan[key] if host not in behind] for key in ("start", "enrol")},
            "via": voters[0].host if plan["via"] in behind else plan["via"],
            "endpoints": [member.client_url for member in voters]}


def make_plan(cluster: Cluster) -> Result:
    members, playbook = list(cluster.inventory.values()), cluster.playbook
    unknown: list[str] = []
    try:
        cluster.settle(*identity.locate(members, playbook))
        unknown = variables.unknown_names(members)
        variables.check_inventory(cluster, members)
        if not cluster.only_checks:
            cluster.claim()
        check_record(cluster, members, playbook)
        if cluster.by_hand or playbook != "restore":  # a restore, or the member's departure, is the cure
            leaving = named_member(cluster, members)[1] if playbook in ("replace", "remove") else None
            identity.require_one_cluster([m for m in members if m is not leaving])
        plan = PLANNERS[playbook](cluster, members)
        if unknown and plan.bootstraps:
            raise Failure("A first deploy stops at unknown names.")
        if playbook != "upgrade" and not cluster.by_hand:
            cluster.tool("etcdutl")
            if playbook != "renew":
                for host in plan.hosts:
                    variables.check_against_host(cluster, cluster.inventory[host])
    except Failure as failure:
        raise Failure("\n".join([str(failure), *unknown, "Nothing was changed."])) from failure
    cluster.plan = {**asdict(plan), **routes(cluster, plan), "playbook": playbook, "folder": str(cluster.folder),
                    "by_hand": cluster.by_hand, "unknown": unknown}
    return {**cluster.plan, "report": report.describe(cluster),
            "questions": [] if cluster.only_checks else report.questions(cluster)}
