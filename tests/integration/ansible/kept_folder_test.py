"""The plugins, without a play, on the inventory and the cluster's folder that 0.3.0 has made (tests/data/ansible-1).

    kept_folder_test.py BUILD
"""
import importlib
import json
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path
from unittest import mock

from harness import foreign
from harness.packages import ROOT
from harness.programs import run

from rig import build_collection


def plugin(name):
    return importlib.import_module("plugins." + name)


def cluster_of(playbook, inventory="production.ini", surveys=({}, {}, {}), **given):
    """Returns the planned cluster, or the refusal. The hosts answer as their kept settings say."""
    hosts = dict(line.split(" ansible_host=") for line in Path("production.ini").read_text().splitlines()[1:])
    listed = json.dumps({"members": [{"ID": number, "name": name, "peerURLs": ["https://%s:2380" % address],
                                      "clientURLs": ["-"]} for number, (name, address) in enumerate(hosts.items())]})
    found = {"token": plugin("module_utils.host").written_setting("ANSIBLE_CLUSTER", Path("etcd1.conf")), "runs": True,
             "has_data": True, "has_open_log": True, "version": "0.3.0", "cluster_id": "1", "listed": listed}
    common = json.loads(Path("group_vars/etcd.yml").read_text()) | given | {"inventory_file": inventory}
    hostvars = {name: common | {"ansible_host": address, "coracle_surveyed": {"survey": found | {"name": name} | survey}}
                for (name, address), survey in zip(hosts.items(), surveys)}
    cluster = plugin("plugin_utils.cluster").Cluster(
        {"ansible_check_mode": True, "groups": {"etcd": list(hosts)}, "hostvars": hostvars | {"localhost": {}}}, None, playbook)
    try:
        plugin("plugin_utils.planning").make_plan(cluster)
    except plugin("module_utils.host").Failure as failure:
        return str(failure)
    return cluster


def a_deploy_changes_no_key_and_no_setting():
    def contents():
        return {path: path.read_bytes() for path in Path("coracle").rglob("*.*") if path.name != "prometheus.yml"}
    before, cluster = contents(), cluster_of("deploy")
    assert not cluster.plan["unknown"] and not plugin("plugin_utils.report").questions(cluster)
    plugin("plugin_utils.steps").enrol(cluster)
    assert {path: content.replace(os.getcwdb(), b"/root") for path, content in contents().items()} == before
    assert plugin("plugin_utils.settings").etcd_conf(cluster, cluster.options) == Path("etcd1.conf").read_text()


def the_hosts_choose_the_folder():
    empty = [{"token": "", "runs": False, "has_data": False, "cluster_id": "", "listed": ""}] * 3
    assert cluster_of("renew", "renamed.ini").folder.name == "production"
    assert cluster_of("restore", "drill.ini", empty).folder.name == "drill", "another network may have the same addresses"
    once_started = {"by_hand": True, "is_configured": False, "has_data": True}
    assert not cluster_of("restore", surveys=[empty[0] | once_started, *empty[1:]]).by_hand
    Path("coracle/staging").mkdir()
    Path("coracle/staging/record.json").write_text('{"token": "of-staging"}')
    assert "whose folder is not" in cluster_of("restore", "staging.ini")
    assert "whose folder is not" in cluster_of("upgrade", surveys=[{"token": "of-staging"}] * 3)
    assert "different clusters" in cluster_of("upgrade", surveys=[{}, {}, {"cluster_id": "2"}])
    assert "first deploy stops" in cluster_of("deploy", "new.ini", empty, coracle_backups={})
    shutil.copytree("coracle/production", "coracle/copy")
    assert "several folders" in cluster_of("renew", "renamed.ini")


def clusters_by_hand_take_no_stranger():
    def host(name, address, **more):
        return {"token": "", "by_hand": True, "is_configured": True, "has_programs": True, **more, "own": {
            "name": name, "initial-advertise-peer-urls": "https://%s:2380" % address, "join": "https://192.168.0.11:2380"}}
    def third(*own, **more):
        return [host("etcd1", "192.168.0.11"), host("etcd2", "192.168.0.12"), host(*own, cluster_id="", listed="", **more)]
    assert cluster_of("restore", "own.ini", third("etcd3", "192.168.0.13")).by_hand
    assert "another cluster" in cluster_of("restore", "own.ini", third("etcd3", "192.168.9.13"))
    assert "loopback" in cluster_of("restore", "own.ini", third("etcd3", "localhost", has_data=False))
    renamed = third("etcd4", "192.168.0.14", has_data=False)
    assert cluster_of("replace", "own.ini", renamed, coracle_member="etcd3").plan["target_id"] == "2"
    assert "etcd3: is a member, but not" in cluster_of("replace", "own.ini", renamed, coracle_member="etcd4")
    assert "set up by hand, but" in cluster_of("restore", "production.ini", third("etcd3", "192.168.0.13"))

    def asked_without_quorum(join):
        surveys = [survey | {"listed": ""} for survey in third("etcd3", "192.168.0.13")]
        surveys[2]["own"]["join"] = join
        cluster = cluster_of("restore", "own.ini", surveys, coracle_confirm=True)
        return [question["variable"] for question in plugin("plugin_utils.report").questions(cluster)]
    assert asked_without_quorum("https://192.168.0.12:2380") == []
    assert asked_without_quorum("https://192.168.9.12:2380") == ["coracle_others_stopped"]


def only_unknown_names_are_reported():
    flags = [line.split()[0][2:] for line in run("etcd", "--help").stdout.splitlines() if line.startswith("  --")]
    member = plugin("plugin_utils.inventory").Member("host", {
        "coracle_settings": dict.fromkeys([*flags, "ETCD_LOG_LEVEL", "experimental-max-learners", "log-levle"]),
        "coracle_backup": dict.fromkeys(["BACKUP_COPY", "AWS_REGION", "HTTPS_PROXY", "ETCDCTL_COMMAND_TIMEOUT"]),
        "coracle_etcdctl": dict.fromkeys(["endpoints", "ca-cert"])})
    unknown = plugin("plugin_utils.variables").unknown_names([member])
    assert len(flags) > 50 and [line.split()[-1] for line in unknown] == ["BACKUP_COPY_TO?", "cacert?", "log-level?"], unknown


def inventories_as_people_write_them():
    def address(**variables):
        return plugin("plugin_utils.inventory").Member("host", variables).address
    assert address(ansible_ssh_host="10.0.0.1") == "10.0.0.1" and address(ansible_ssh_host="127.0.0.1") == "host"
    assert address(ansible_ssh_host="10.0.0.1", ansible_host="10.0.0.2") == "10.0.0.2"
    deployed = plugin("plugin_utils.cluster").Cluster({
        "ansible_check_mode": True, "groups": {"etcd": ["192.168.0.11"]}, "hostvars": {"localhost": {}, "192.168.0.11": {
            "coracle_name": "etcd1", "ansible_ssh_host": "10.0.0.1", "inventory_file": "production.ini"}}}, None, "renew")
    assert deployed.options.peer_url == "https://192.168.0.11:2380", "a member must keep its address"
    assert cluster_of("deploy", CORACLE_DATA_DIR="/data").plan["unknown"] == [
        "CORACLE_DATA_DIR is no variable of these playbooks. Did you mean coracle_data_dir?"]
    assert plugin("plugin_utils.authority").client_names(cluster_of("deploy", coracle_users={1001: "root"})) == ["root", "1001"]
    assert "in quotes" in cluster_of("deploy", coracle_users={True: "root"})


def a_key_file_never_replaces_the_key_in_use():
    held = [{"backup_keys": [plugin("module_utils.host").fingerprint("a" * 64)]}] * 3
    Path("keys").write_text("b" * 64)
    assert "lacks the key with which etcd1 encrypts" in cluster_of("deploy", surveys=held, coracle_backup_key_file="keys")
    Path("keys").write_text("b" * 64 + "\n" + "a" * 64 + " # retired\n")
    assert cluster_of("deploy", surveys=held, coracle_backup_key_file="keys").plan


def settings_are_read_as_systemd_reads_them():
    assignments = plugin("module_utils.host").assignments
    text = "\ufeffA=1\nexport B=2\n\tC = '3'\r\n"
    assert assignments(text, is_systemds=True) == {"C": "3"}
    assert assignments(text) == {"A": "1", "B": "2", "C": "3"}


def an_unreadable_folder_is_not_empty():
    """Root may read anything, but not through a loop of links."""
    has_data = plugin("module_utils.host").has_data
    Path("loop").symlink_to("loop")
    assert has_data(Path("loop")) and not has_data(Path("absent")) and not has_data(Path("production.ini"))


def an_unreadable_folder_counts_only_if_a_setting_names_it():
    survey, share, old = plugin("modules.survey"), Path("lib/etcd-backups").absolute(), Path("lib/etcd-old").absolute()
    (old / "member").mkdir(parents=True)
    share.symlink_to(share)
    with mock.patch.multiple(survey, USUAL_SETTINGS=(), USUAL_DATA=(os.getcwd()[1:] + "/lib/etcd*",)):
        assert set(survey.possible_data_dirs("")) == {old}
        assert set(survey.possible_data_dirs(f'ExecStart=etcd --data-dir="{share}"')) == {old, share}


def other_systems_get_the_static_deb():
    usual, static = Path("coracle_1.0_amd64.deb").absolute(), Path("coracle-static_1.0_amd64.deb").absolute()
    hosts = [{"package_format": "deb", "machine": "x86_64", "is_recent_debian": each} for each in (True, False, True)]
    for package, expected in (static, [static] * 3), (usual, [usual, static, usual]):
        package.touch()
        assert list(cluster_of("upgrade", surveys=hosts).plan["packages"].values()) == list(map(str, expected))


def installers_and_playbooks_know_the_same_units():
    host, backups = plugin("module_utils.host"), plugin("modules.backups")
    shells = run("sh", "-c", '. "$0"; printf "%s\\n" "$UNIT_MARK" "$OLD_BACKUP_WORDS"', ROOT / "packaging/ownership.sh").stdout
    assert shells.splitlines() == [host.UNIT_MARK, host.OLD_BACKUP_WORDS]
    units = [path.read_text() for path in (ROOT / "packaging/systemd").iterdir() if path.suffix in (".service", ".timer")]
    for unit in *units, backups.METRICS_SOCKET, backups.METRICS_SERVICE:
        for dropped, status in ("X-Coracle", 0), ("Description|Documentation", 0), ("X-Coracle|Description|Documentation", 1):
            Path("unit").write_text(re.sub(f"(?m)^(#|{dropped}).*", "", unit))
            run("sh", "-c", '. "$0"; is_our_file unit', ROOT / "packaging/ownership.sh", status=status)


def a_restore_by_0_6_holds_up_the_same_playbooks():
    path = Path("coracle/production/record.json")
    before = path.read_text()
    for keys, held in (({"awaits_hosts": True}, ["renew", "replace"]), ({}, ["renew", "replace"]),
                       ({"awaits_hosts": True, "serves": True}, ["renew"]), ({"serves": True}, [])):
        path.write_text(json.dumps(json.loads(before) | {"restore": {"label": "x"} | keys}))
        assert held == [playbook for playbook in ("renew", "replace")
                        if "restore is not complete" in str(cluster_of(playbook, coracle_member="etcd3"))], keys
    path.write_text(before)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as home:
        for archive in build_collection(home), ROOT / "tests/data/ansible-1/home.tar.xz":
            run("tar", "-xf", archive, "-C", home)
        sys.path.append(foreign.program("ansible"))
        os.environ.update(HOME=home, PATH="%s/src/cmd:%s" % (Path(sys.argv[1]).resolve(), os.environ["PATH"]))
        os.chdir(home)
        sys.path.insert(0, home)
        a_deploy_changes_no_key_and_no_setting()
        a_restore_by_0_6_holds_up_the_same_playbooks()
        installers_and_playbooks_know_the_same_units()
        the_hosts_choose_the_folder()
        clusters_by_hand_take_no_stranger()
        only_unknown_names_are_reported()
        inventories_as_people_write_them()
        a_key_file_never_replaces_the_key_in_use()
        settings_are_read_as_systemd_reads_them()
        an_unreadable_folder_is_not_empty()
        an_unreadable_folder_counts_only_if_a_setting_names_it()
        other_systems_get_the_static_deb()
