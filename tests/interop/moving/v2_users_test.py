"""v2 users guard their keys against v3 clients, as in etcd. A backup holds those keys, or fails and says why."""
import json
import os
import shutil
from pathlib import Path

from harness import v2
from harness.archives import Archive
from harness.client import b64, post, try_post
from harness.cluster import debian_etcdctl, http_get
from harness.programs import Live, run
from harness.proxies import Proxy
from harness.waiting import wait_for

from moving import MovingCluster, eventually, run_named

ROOT, AS_ROOT = {"Authorization": "Basic " + b64("root:two")}, "--user=root:two"
SECRET = "for-root-alone"
UNFILTERED = "--write-out=fields"  # etcdctl's plain output leaves out v2 keys, whatever the server sends
ALL = {"key": b64("\0"), "range_end": b64("\0")}
NODE, SWITCH = b64("\0v2/guarded"), b64("\0v2/\0enabled")


def write(member, value=SECRET):
    assert eventually(lambda: v2.call(member.client, "PUT", "/guarded", ROOT, value=value, ttl=9000))[0] < 300


def protect(member):
    for method, path, body in (("PUT", "users/root", json.dumps({"user": "root", "password": "two"})),
                               ("PUT", "enable", None), ("DELETE", "roles/guest", None)):
        assert member.http(method, "/v2/auth/" + path, body, ROOT)[0] < 300
    write(member)


def check_protected(member):
    member.revision()
    assert eventually(lambda: v2.call(member.client, "GET", "/guarded", ROOT))[2]["node"]["value"] == SECRET
    assert v2.call(member.client, "GET", "/guarded")[0] == 401


def ctl(member, *words, status=0):
    done = member.cluster.tool("etcdctl", "--endpoints", member.client, "--dial-timeout=60s", "--command-timeout=60s", *words)
    assert done.returncode == status or (status and done.returncode), done.stdout
    return done.stdout


def preflight(member):
    done = member.cluster.tool("etcd", "doctor", "--preflight", *member.args()[1:])
    assert done.returncode == 0, done.stdout
    return done.stdout


def move(cluster, version):
    cluster.our_flags = ["--cluster-version-max=" + version]
    for member in cluster.members:
        cluster.swap(member, cluster.ours)
    cluster.await_version(version)


def log_in(member, name, password):
    return {"Authorization": post(member, "auth/authenticate", {"name": name, "password": password})["token"]}


def snapshots_need_root(member):
    saved = Path(member.cluster.dir, "saved.db")
    for words in ("snapshot", "save", saved), ("snapshot", "save", saved, "--user=root:wrong"), ("du",):
        assert "needs --user root" in ctl(member, *words, status=1)
    ctl(member, "snapshot", "save", saved, AS_ROOT)
    assert SECRET.encode() in saved.read_bytes()


def calls_leave_v2_alone(member, root, caller):
    lease = post(member, "kv/range", {"key": NODE}, root)["kvs"][0]["lease"]
    leader = {"name": b64("\0v2"), "key": NODE, "rev": 1}
    for path, body in [
            ("kv/range", {"key": NODE}), ("kv/range", {"key": b64("\0"), "range_end": b64("\0v20"), "count_only": True}),
            ("kv/put", {"key": SWITCH, "value": b64("false")}), ("kv/deleterange", {"key": SWITCH}),
            ("kv/txn", {"compare": [{"key": NODE, "target": "VALUE", "value": b64("guess")}]}),
            ("kv/txn", {"compare": [{"key": b64("\0v2:moved")}]}),
            ("kv/txn", {"failure": [{"request_txn": {"success": [{"request_range": {"key": NODE}}]}}]}),
            ("lease/revoke", {"ID": lease}), ("lease/timetolive", {"ID": lease, "keys": True}),
            ("lease/keepalive", {"ID": lease}), ("lock/lock", {"name": b64("\0v2")}), ("lock/unlock", {"key": NODE}),
            ("election/leader", {"name": b64("\0v2")}), ("election/campaign", {"name": b64("\0v2")}),
            ("election/proclaim", {"leader": leader}), ("election/resign", {"leader": leader}),
            ("auth/enable", {}), ("maintenance/snapshot", {})]:
        answer = try_post(member, path, body, caller)
        assert "permission denied" in str(answer), (path, body, answer)
    post(member, "kv/put", {"key": b64("own")}, caller)
    assert [kv["key"] for kv in post(member, "kv/range", ALL, caller)["kvs"]] == [b64("own")]
    assert "leases" not in post(member, "lease/leases", {}, caller)
    for page, rows, hidden in ("keys", "rows", b64("\0v2")), ("leases", "leases", lease):
        (status, seen), (_, whole) = (member.http("GET", "/status/" + page, headers=who) for who in (caller, root))
        assert status == 200 and hidden in str(whole[rows]) and hidden not in str(seen[rows]), (seen, whole)
    done = post(member, "kv/txn", {"compare": [{**ALL, "target": "VALUE", "value": ""}],
                                   "success": [{"request_range": ALL}, {"request_delete_range": ALL}]}, caller)
    assert done["responses"][0]["response_range"]["count"] == done["responses"][1]["response_delete_range"]["deleted"] == "1"
    assert "deleted" not in post(member, "kv/deleterange", ALL, caller)
    check_protected(member)


def watch_all(member, *more):
    watch = Live(member.cluster.ours + "ctl", member.client, ["watch", "", "--prefix", UNFILTERED, *more])
    wait_for(lambda: ctl(member, "put", "own", "begun") and "begun" in watch.text(), watch.errors)
    return watch


def check_shows_only_v3(watch, member):
    write(member)
    member.put("own", "last")
    wait_for(lambda: '"last"' in watch.text(), watch.errors)
    assert SECRET not in watch.text()
    watch.process.terminate()


def strangers(args):
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cluster.await_version(cluster.minor)
        protect(member)
        findings = preflight(member)
        assert "only root will get one" in findings and "has v2 keys" in findings, findings
        for version in cluster.minor, "3.7":
            move(cluster, version)
            check_protected(member)
            snapshots_need_root(member)
        root = log_in(member, "root", "two")
        calls_leave_v2_alone(member, root, {})
        with Proxy(cluster) as proxy:
            assert SECRET in ctl(proxy, "get", "", "--prefix", "--consistency=s", UNFILTERED, AS_ROOT)
            assert '"Key"' not in ctl(proxy, "get", "", "--prefix", "--consistency=s", UNFILTERED)
            check_shows_only_v3(watch_all(proxy, "--rev=1"), member)

        assert member.http("DELETE", "/v2/auth/enable", headers=ROOT)[0] == 200
        earlier_watch = watch_all(member)
        protect(member)
        check_shows_only_v3(earlier_watch, member)
        calls_leave_v2_alone(member, log_in(member, "root", "two"), root)  # the password was set anew

        for line in ("user add root:secret", "user add ann:a", "role add all", "user grant-role ann all",
                     "role grant-permission all readwrite  --prefix", "auth enable " + AS_ROOT):
            ctl(member, *line.split(" "))
        cluster.password = "secret"
        ann = log_in(member, "ann", "a")
        calls_leave_v2_alone(member, log_in(member, "root", "secret"), ann)
        member.put("\0before")
        assert try_post(member, "kv/range", ALL, ann)[0] == 403, "a list must not skip a v3 key"


def restore(cluster, backup):
    cluster.halt(kill=True)
    for member in cluster.members:
        shutil.rmtree(member.dir)
        ctl(member, "restore", "--config", os.devnull, "--backup-dir", backup, "--data-dir", member.dir, "--name", member.name,
            "--initial-advertise-peer-urls", member.peer_url, "--initial-cluster", cluster.initial_cluster())
    cluster.v2_flags = ["--enable-v2"]
    cluster.start(cluster.ours)


def archive(args):
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cluster.await_version(cluster.minor)
        write(member, "old")
        move(cluster, cluster.minor)
        kept, drill = Archive(cluster.ours + "-backup"), ("drill", "--endpoints", member.client, "--command-timeout=60s")
        follower = kept.follow(member.client, "--check-interval=1s")
        follower.wait_for_log("v2 keys are not archived")
        follower.wait_revision(member.revision())
        assert "coracle_archive_healthy 0" in http_get("http://%s/metrics" % follower.address)[1]
        assert "v2 keys are not archived" in kept.run(*drill, status=1).stderr
        move(cluster, "3.7")
        follower.wait_healthy()

        protect(member)
        follower.wait_for_log("ETCDCTL_USER")
        follower.wait_healthy(False)
        assert "ETCDCTL_USER" in kept.run(*drill, status=1).stderr
        follower.stop()
        follower = kept.follow(member.client, AS_ROOT)
        follower.wait_revision(member.revision())
        kept.run(*drill, AS_ROOT)
        follower.stop()
        kept.snapshot()
        restore(cluster, kept.output)
        check_protected(member)


def moved_by_0_3_0(args):
    """Its store and its archive hold v2 keys whose leases have no tag."""
    with MovingCluster(args, args.version, 0).resumed("v2-users") as cluster:
        member, = cluster.members
        check_protected(member)
        snapshots_need_root(member)
        lease = post(member, "kv/range", {"key": NODE}, log_in(member, "root", "two"))["kvs"][0]["lease"]
        assert "permission denied" in str(try_post(member, "lease/revoke", {"ID": lease}))
        kept = Archive(cluster.ours + "-backup", cluster.dir + "/archive")
        kept.snapshot()
        restore(cluster, kept.output)
        check_protected(member)


def backups_from_etcd(args):
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cluster.await_version(cluster.minor)

        def nightly(status):
            return run(cluster.ours + "-backup", status=status, environment={
                "BACKUP_DIR": cluster.dir + "/backups", "ETCDCTL_ENDPOINTS": member.client, "ETCDCTL_USER": "root:two",
                "ETCDCTL_DIAL_TIMEOUT": "60s", "ETCDCTL_COMMAND_TIMEOUT": "60s"})
        nightly(0)
        for change in write, protect:
            change(member)
            done = nightly(1)
            assert "lacks the v2 keys" in done.stderr and "Snapshot saved" in done.stdout, done
        follower = Archive(cluster.ours + "-backup").follow(member.client, "--command-timeout=60s")
        follower.wait_for_log("v2 keys are not archived")
        follower.stop()
        move(cluster, cluster.minor)
        nightly(0)


def reserved_key_in_etcd(args):
    """After the move, this v3 key would turn v2 authentication off."""
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cluster.await_version(cluster.minor)
        protect(member)
        member.put("\0v2/\0enabled", "false")
        member.call("maintenance/defragment")  # commits the db
        assert "would replace v2 keys" in run(cluster.ours, "doctor", "--preflight", *member.args()[1:], status=1).stdout
        run(debian_etcdctl(), "--endpoints", member.client, "--dial-timeout=60s", "--command-timeout=60s", "txn",
            stdin='\ndel "\\x00v2/" "\\x00v20"\n\n\n')
        member.call("maintenance/defragment")
        assert "v3 keys below" not in preflight(member)
        move(cluster, "3.7")
        check_protected(member)


def backup_before_a_move(args):
    """As in docs/deploying/migration.md."""
    with MovingCluster(args, args.version, 3) as cluster:
        member, copy = cluster.members[0], cluster.dir + "/copy"
        cluster.await_version(cluster.minor)
        member.put("own")
        protect(member)
        member.stop()
        shutil.copytree(member.dir + "/member", copy + "/member")
        restore(cluster, copy)
        check_protected(member)
        assert ctl(member, "get", "", "--prefix") == "own\nv\n"
        assert ctl(member, "get", "", "--prefix", UNFILTERED).count('"Key"') == 1
        cluster.halt(kill=True)
        member.binary, member.dir, member.flags = cluster.theirs, copy, ["--force-new-cluster"]
        check_protected(member.start())


if __name__ == "__main__":
    run_named(strangers, archive, moved_by_0_3_0, backups_from_etcd, reserved_key_in_etcd, backup_before_a_move)
