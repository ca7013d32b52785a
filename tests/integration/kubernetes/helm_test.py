#!/usr/bin/env python3
"""The chart and the manifests on a real node, by the commands of docs/deploying/helm.md and containers.md.

    helm_test.py BUILD [STORY...]
"""
import json
import os
import re
import secrets
import shutil

from harness import pki, s3
from harness.cluster import Cluster, debian_etcd, http_get
from harness.foreign import ROOT
from harness.programs import etcdctl, need, run
from harness.verdict import leave, run_cases
from integration.manual.ledger import check_all_ran

import real_node
from release import (ADDRESS, CHECK, PATIENCE_S, RESTORE, ROOT_USER, STOP, UPGRADE, Release, add_custom_kinds, api, as_app,
                     is_ready, manual, sync, wait, yaml)
from writers import Writers

EXAMPLE, DEPENDENCY, FOR_APISIX = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/deploying/helm.md").read_text(), re.S)
ODD_PREFIX = "-it's $(ETCDCTL_KEY) $$ `x`/"


def checks_values():
    with Release("values", archive={"enabled": True}, monitoring={"enabled": True}, tls={"secret": "own"}) as release:
        release.sh("helm lint --strict coracle-*.tgz")
        text = release.render()
        release.sh("kubectl apply --dry-run=server -f -", stdin=text)

        items = list(yaml.safe_load_all(text))
        (rules,) = (item["spec"] for item in items if item["kind"] == "PrometheusRule")
        run("promtool", "check", "rules", pki.file_of(json.dumps(rules).encode()))
        jobs = {'="%s"' % item["spec"]["podMetricsEndpoints"][0]["relabelings"][0]["replacement"]
                for item in items if item["kind"] == "PodMonitor"}
        for rule in (rule for group in rules["groups"] for rule in group["rules"]):
            assert set() < set(re.findall(r'job(=~?"[^"]*")', rule["expr"])) <= jobs, rule


def manages_users():
    with Release("users", **yaml.safe_load(EXAMPLE) | {"replicas": 1, "archive": {}}) as release:
        auth = release.values["auth"]
        auth["roles"]["app"] += [{"access": "write", "prefix": ODD_PREFIX}, {"access": "read", "prefix": ""}]
        auth["roles"]["spare"] = []
        auth["users"]["alice"] = {"roles": ["app", "spare"], "password": {"secret": "alice", "key": "password"}}
        release.put_secret("alice", {"password": "with blank"})
        release.upgrade("--no-hooks --wait")
        release.await_log(0, "Authentication Enabled")  # before its port opened, and not by the Job
        wait(lambda: as_app(release, "put", "/app/key", "value") == "OK\n", "the user after alice")
        wait(lambda: "has a blank" in release.sh("kubectl logs -l job-name", status=None).stdout, "the Job's failure")
        release.ctl("auth disable")
        wait(lambda: "permission denied" in as_app(release, "put", "/other", ""), "the failing Job to enable authentication")

        for password in ("first$'", "second\n"):
            release.put_secret("alice", {"password": password})
            release.upgrade()
            assert as_app(release, "--user=alice:" + password.strip(), "put", "--", ODD_PREFIX + "key", "value") == "OK\n"
        release.ctl("user add bob --no-password")
        release.upgrade(auth=yaml.safe_load(EXAMPLE)["auth"])
        assert release.ctl("user list").split() == ["app", "bob", "root"] and as_app(release, "get", "/none") == ""
        release.ctl("user grant-role app root")
        release.upgrade("--set auth.prune=true")
        assert release.ctl("user list").split() == ["app", "root"] and release.ctl("role list").split() == ["app", "helm:app", "root"]
        assert "permission denied" in as_app(release, "get", "/other")
        assert "permission denied" in as_app(release, "put", "--", ODD_PREFIX, "value")
        assert as_app(release, "put", "/app/key", "kept") == "OK\n"

        authority = release.secret("etcd-ca")
        release.sh("helm uninstall etcd --cascade foreground --wait")
        release.upgrade()
        release.expect("kept")
        assert release.secret("etcd-ca") == authority


def expect_waiting(release, *numbers):
    for number in numbers:
        release.await_log(number, "waiting: no quorum answers")
    for number in numbers:
        assert not is_ready(release.pods()[number]) and not (release.volume(f"data-etcd-{number}") / "data").exists()


def await_drill(release):
    def has_passed():
        pods = release.get("pods?labelSelector=app.kubernetes.io/name=coracle-archive")["items"]
        return any("\ncoracle_archive_healthy 1" in http_get(f"http://{pod['status']['podIP']}:2389/metrics", 20)[1]
                   for pod in pods if is_ready(pod))
    wait(has_passed, "a drill")


def put_and_archive(release, value):
    revision = json.loads(release.ctl(f"put /app/key {value} -w json"))["header"]["revision"]
    command = manual("Backups").replace(" >&2", f" --rev={revision} >&2")
    wait(lambda: release.sh(command, status=None).returncode == 0, "the archiver")
    release.sh(manual("Backups"))
    assert json.loads(release.sh("etcdutl snapshot status snapshot.db -w json").stdout)["revision"] == revision
    return revision


def recovers_from_disasters():
    with Release("disasters", **yaml.safe_load(EXAMPLE)) as release:
        release.upgrade()
        await_drill(release)
        good = put_and_archive(release, "wanted")
        moment = release.sh("date -u +%FT%T.%NZ").stdout.strip()
        put_and_archive(release, "mistake")
        restore = f"--set restore.id=killed,restore.timeline=1,restore.revision={good}"
        assert "all members stopped" in release.sh(f"{UPGRADE} {restore}", status=1).stderr

        release.sh(CHECK)
        release.expect("mistake")
        release.sh(STOP)
        with release.killed_upgrade(restore):
            wait(release.pods, "the Pods")
        release.expect("wanted")
        assert (release.volume("data-etcd-1") / "before-killed/member").is_dir()
        assert not release.get("configmaps/etcd-restored-killed")
        release.ctl("put /app/key later")
        release.lose(0)
        release.expect("later")
        release.lose(0, 2)
        expect_waiting(release, 0, 2)

        release.sh("helm rollback etcd --no-hooks")
        release.sh(UPGRADE + " --set replicas=1", status=1)
        assert "cannot scale down" in release.sh("kubectl logs job/etcd-preflight").stdout
        release.sh(manual("A lost majority").replace("--set ", "--set replicas=2,"), status=1)
        assert "cannot scale down" in release.sh("kubectl logs job/etcd-preflight").stdout
        release.sh(manual("A lost majority"))
        release.expect("later")
        release.lose(0, 1, 2)
        expect_waiting(release, 0, 1, 2)
        assert "an earlier restore" in release.sh(manual("A lost majority"), status=1).stderr
        release.sh(f"{STOP}\n{RESTORE}")
        release.expect("mistake")
        release.sh("helm rollback etcd 3", status=1)  # the killed one
        assert "never finished" in release.sh("kubectl logs job/etcd-rollback").stdout
        release.sh("helm rollback etcd")  # the refused rollback is pending, and blocks upgrades

        release.sh(STOP)
        restore = "--set rollout=false,restore.id=corrected,restore.timeline=1"
        with release.killed_upgrade(restore + ",restore.revision=77777") as helm:
            release.await_log(0, "no revision 77777")
            helm.terminate()
            helm.wait()
        release.upgrade(f"{restore},restore.time={moment} --no-hooks")  # Helm keeps fields that a failed upgrade has added
        release.delete_pods(0, 1, 2)
        release.expect("wanted")


def start_bucket(release):
    """Serves S3 over TLS, for an encrypted archive. The static programs must find it by name, and trust a private CA."""
    host = ADDRESS.replace(".", "-") + ".kubernetes.default.svc"
    authority = pki.Cert("authority")
    bucket = s3.Mock(pki.Cert("s3", authority, [host]), (ADDRESS, 0))
    release.put_secret("files", {"ca": authority.pem.decode(), "keys": secrets.token_hex(32) + "\n"})
    release.put_secret("etcd-archive", s3.settings_for(f"https://{host}:{bucket.server.server_port}") | {
        "BACKUP_ARCHIVE": "s3://backups/archive", "AWS_CA_BUNDLE": "/etc/etcd/archive/ca",
        "BACKUP_KEY_FILE": "/etc/etcd/archive/keys"})


def keeps_old_names_and_certificates():
    """Chart 0.3.0 has used the Secret NAME-tls and the release's own name, and has left ETCDCTL_KEY in the ConfigMap."""
    with Release("old", auth=yaml.safe_load(EXAMPLE)["auth"], archive={"enabled": True, "filesSecret": "files"}) as release:
        def names():
            return set(release.sh("kubectl get statefulset,deploy,service,configmap,pdb,pvc -o name").stdout.split())

        release.make_own_certificates()
        start_bucket(release)
        release.sh("helm install etcd $NODE/previous/packaging/helm/coracle -f values.yaml --set image.tag=previous --timeout 30m")
        release.sh("""kubectl patch configmap/etcd -p '{"data": {"ETCDCTL_KEY": "/etc/etcd/tls/root.key"}}'""")
        before, voters, uids = names(), release.voters(), release.uids()
        make_parent(release)
        for text, remedy in ((release.render(), "tls.secret=etcd-tls"),
                             (release.sh("helm template etcd ./shop").stdout, "fullnameOverride=etcd")):
            (job,) = (item for item in yaml.safe_load_all(text) if item["metadata"]["name"].endswith("-preflight"))
            name = "job/" + job["metadata"]["name"]
            release.sh("kubectl create -f -; kubectl wait --for condition=Failed --timeout 30m " + name, stdin=json.dumps(job))
            assert remedy in release.sh(f"kubectl logs {name}; kubectl delete {name}").stdout  # Argo CD stops there
        with Writers(release, "etcd-tls", "root") as writers:
            release.sh("helm upgrade etcd coracle-*.tgz --reuse-values --set image.tag=$IMAGE_TAG --timeout 30m")
            writers.await_progress()
        assert not writers.failures, writers.failures
        assert before <= names() and release.voters() == voters and not uids.items() & release.uids().items()
        assert not release.get("secrets/etcd-ca")
        # A subchart, too, would keep the old name.
        assert "serviceName: etcd\n" in release.sh("helm template etcd ./shop --dry-run=server").stdout

        put_and_archive(release, "archived")
        release.sh("helm rollback etcd; kubectl rollout status statefulset/etcd")
        release.expect("archived")
        release.sh("helm uninstall etcd --cascade foreground --wait")  # the old manual's way to restore
        release.upgrade("--set restore.id=first,restore.timeline=1")
        release.expect("archived")
        assert not voters.items() & release.voters().items()


def upgrades_from_the_previous_chart():
    with Release("previous", auth={"enabled": True}) as release:
        release.sh("helm install etcd $NODE/previous/packaging/helm/coracle -f values.yaml --set image.tag=previous --timeout 30m")
        release.sh("kubectl rollout restart statefulset/etcd; kubectl rollout status statefulset/etcd")  # adds an annotation
        voters, before = release.voters(), release.uids()
        upgrade = "helm upgrade etcd coracle-*.tgz --reuse-values --set image.tag=$IMAGE_TAG --timeout 30m"
        rollback = "helm rollback etcd --timeout 30m"
        said = release.sh(upgrade + " --atomic --set settings.ETCD_QUOTA_BACKEND_BYTES=8Gi", status=1).stderr
        assert "has been rolled back" in said and release.uids() == before, said
        assert "restartedAt" in release.sh("kubectl get statefulset/etcd -o jsonpath={.spec.template}").stdout
        with release.without_pod(0):
            assert "etcd-preflight" in release.sh(upgrade, status=1).stderr
            release.sh(rollback)
        release.await_ready()
        with Writers(release) as writers:
            for command in (upgrade, rollback):
                before = release.uids()
                release.sh(command)
                assert release.voters() == voters and not before.items() & release.uids().items()
                writers.await_progress()
        assert not writers.failures, writers.failures


def skips_no_release():
    with Release("skipping") as release:
        release.sh("helm install etcd $NODE/previous/packaging/helm/coracle -f values.yaml --set image.tag=older --timeout 30m")
        before, upgrade = release.uids(), "helm upgrade etcd coracle-*.tgz --reuse-values --timeout 30m --set image.tag="
        release.sh(upgrade + "$IMAGE_TAG", status=1)
        assert "or set preflight=false" in release.sh("kubectl logs job/etcd-preflight").stdout and release.uids() == before
        release.sh(upgrade + "previous")
        assert not release.uids().items() & before.items()


def takes_back_failed_changes(helm=3):
    def fail_atomically(values, number, words, timeout):
        """By its timeout, which must also suffice for the rollback. After a signal, Helm's upgrade would go on beside
        its rollback, and their hooks could collide."""
        with release.killed_upgrade(f"--atomic --timeout {timeout} --set {values}") as upgrade:
            release.await_log(number, words)
            assert "has been rolled back" in (said := upgrade.communicate(timeout=3 * PATIENCE_S)[1]), said
        release.expect("kept")

    with Release(f"back-{helm}", helm=helm, auth={"enabled": True}) as release:
        release.upgrade()
        release.ctl("put /app/key kept")
        before, voters = release.uids(), release.voters()
        with release.killed_upgrade("--set settings.ETCD_LOG_LEVEL=warn"):
            wait(lambda: release.get("pods?labelSelector=job-name=etcd-preflight")["items"], "the preflight")
        release.sh("helm rollback etcd")
        release.put_secret("etcd-archive", {"BACKUP_ARCHIVE": "/mistyped"})
        for command in (UPGRADE + " --atomic --set settings.ETCD_QUOTA_BACKEND_BYTES=8Gi", CHECK):
            assert "has been rolled back" in (said := release.sh(command, status=1).stderr), said
        assert "/mistyped" in release.sh("kubectl logs job/etcd-check").stdout and release.uids() == before

        fail_atomically("settings.ETCD_QUOTA_BACKEND_BYTES=8Gi,preflight=false", 2, "8Gi", "4m")
        release.sh(STOP)
        assert "does not exist" in release.sh(UPGRADE + " --set restore.id=a,restore.claim=no,restore.snapshot=a", status=1).stderr
        fail_atomically("restore.id=a,restore.timeline=1", 0, "/mistyped", "8m")
        assert release.voters() == voters and not any("initContainers" in pod["spec"] for pod in release.pods().values())


def takes_back_failed_changes_with_helm_4():
    takes_back_failed_changes(4)


def abandons_a_restore():
    with Release("abandoned", tls={"enabled": False}) as release:
        release.upgrade()
        voters = release.voters()
        for number in (1, 2):  # these cannot give up their data
            (release.volume(f"data-etcd-{number}") / "before-a/obstacle").mkdir(parents=True)
        release.sh(STOP)
        with release.killed_upgrade("--set restore.id=a,restore.member=etcd-0") as helm:
            wait((release.volume("data-etcd-0") / "before-a").exists, "the first Pod's part")
            helm.terminate()
            helm.wait()
        with release.without_pod(0):
            release.sh(STOP)
            release.upgrade()
            release.ctl("put /app/key later", 1)
        release.expect("later")
        assert release.voters() == voters


def upgrades_while_a_member_is_down():
    with Release("down") as release:
        release.upgrade()
        release.sh("kubectl drain node --delete-emptydir-data --dry-run=client --pod-selector coracle/revision=" +
                   release.pods()[0]["metadata"]["labels"]["coracle/revision"])
        with Writers(release) as writers:
            with release.without_pod(2):
                release.upgrade()
            release.await_ready()
            healthy = {(number, uid) for number, uid in release.uids().items() if number}
            with release.without_pod(0):
                release.values["resources"]["limits"] = {"memory": "1Gi"}
                release.sh(UPGRADE, status=1)
                assert "rollout=false" in release.sh("kubectl logs job/etcd-preflight").stdout
                release.sh(manual("While a member is down"))
                assert "limits" in wait(lambda: release.pods().get(0), "the Pod")["spec"]["containers"][0]["resources"]
            release.await_ready()
            assert healthy < release.uids().items()
            release.upgrade()
            assert not healthy & release.uids().items()
            writers.await_progress()


# Other stories change the rest, except the names, which must stay.
OTHER_VALUES = """
image: {repository: localhost/mirror, tag: previous, pullPolicy: Never, pullSecrets: [root]}
clusterDomain: other.local
bootstrap: false
preflight: false
rollout: false
settings: {ETCD_LOG_LEVEL: warn}
tls: {clients: [app], dnsNames: [other], certManager: {dnsNames: [another]}}
auth: {enabled: true, prune: true, roles: {app: []}, users: {app: {roles: [app]}}}
archive: {enabled: true, secret: root, filesSecret: root, keep: 1d, drillInterval: 1h, resources: {requests: {cpu: 10m}},
          volume: {size: 1Gi, accessMode: ReadWriteMany}}
service: {name: other, type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8], nodePort: 30380, labels: {a: b}, annotations: {a: b}}
networkPolicy: {enabled: true, clients: [{namespaceSelector: {}}], metrics: [{namespaceSelector: {}}]}
commonLabels: {c: d}
commonAnnotations: {c: d}
podLabels: {e: f}
podAnnotations: {e: f}
extraEnv: [{name: EXTRA, value: extra}]
extraVolumes: [{name: extra, emptyDir: {}}]
extraVolumeMounts: [{name: extra, mountPath: /extra}]
monitoring: {enabled: true, labels: {a: b}}
disruptionBudget: false
spread: {kubernetes.io/hostname: ScheduleAnyway}
affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: {topologyKey: a}}]}}
probes: {readiness: {periodSeconds: 3}, liveness: {periodSeconds: 9}, startup: {periodSeconds: 3}}
resources: {limits: {memory: 1Gi}}
pod: {nodeSelector: {kubernetes.io/os: linux}, tolerations: [{operator: Exists}], securityContext: {runAsGroup: 1},
      priorityClassName: system-cluster-critical, serviceAccountName: other}
"""


def changes_values_and_back():
    def specs():
        text = release.sh("kubectl get statefulset,deploy,pdb,networkpolicy,podmonitor -o json").stdout
        return [item["spec"] for item in json.loads(text)["items"]]

    for helm in (3, 4):
        with Release(f"changed-{helm}", helm=helm, replicas=1) as release:
            release.upgrade()
            release.ctl("put /app/key kept")
            before = specs()
            release.sh("kubectl create serviceaccount other; kubectl create secret generic root")
            release.sh(UPGRADE + " -f -; kubectl delete pod etcd-0", stdin=OTHER_VALUES)
            release.expect("kept")
            assert release.pods()[0]["metadata"]["labels"]["e"] == "f"
            release.sh("helm rollback etcd --timeout 30m --wait")
            release.expect("kept")
            assert specs() == before and "e" not in release.pods()[0]["metadata"]["labels"]
            release.ctl("snapshot save /tmp/saved.db")


def follows_git():
    with Release("git", tls={"certManager": {"enabled": True}}, auth={"enabled": True}) as release:
        assert release.render() == release.render()
        sync(release, release.imitate_cert_manager)
        release.ctl("put /app/key kept")
        before = release.uids()
        sync(release)
        assert release.uids() == before
        release.values |= {"replicas": 1, "preflight": False}
        sync(release)
        release.expect("kept")
        release.lose(0)
        expect_waiting(release, 0)


def applies_without_hooks():
    with Release("applied", tls={"enabled": False}) as release:
        release.sh("kubectl apply -f -", stdin=release.render())
        release.await_ready()
        release.ctl("put /app/key kept")
        before = release.uids()
        release.sh("kubectl apply -f -", stdin=release.render())
        release.values["replicas"] = 2
        release.sh("kubectl delete jobs --all; kubectl apply -f -; kubectl wait --for condition=Complete --timeout 30m jobs --all",
                   stdin=release.render())
        release.expect("kept")
        assert release.uids().items() < before.items()
        release.lose(0)
        release.await_log(0, "etcd-1 may have data")
        release.sh("kubectl apply -f -", stdin=release.render("--set bootstrap=false"))
        release.lose(0, 1)
        release.await_log(0, "if most volumes are lost")


PARENT = """apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
data: {url: {{ include "coracle.clientUrl" .Subcharts.etcd | quote }}}
"""


def make_parent(release):
    release.sh("mkdir -p shop/{charts,templates}; cp coracle-*.tgz shop/charts; cat >shop/templates/own.yaml", stdin=PARENT)
    (release.work / "shop/Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n" + DEPENDENCY)
    (release.work / "shop/values.yaml").write_text(json.dumps({"etcd": release.values}))


def is_a_subchart():
    with Release("parent", "shop-etcd", replicas=1, tls={"enabled": False}, networkPolicy={"enabled": True},
                 commonLabels={"team": "shop"}, podAnnotations={"note": "pod"}, service={"type": "NodePort", "nodePort": 30379},
                 extraEnv=[{"name": "EXTRA", "value": "/extra/url"}], extraVolumes=[{"name": "extra", "configMap": {"name": "shop"}}],
                 extraVolumeMounts=[{"name": "extra", "mountPath": "/extra"}]) as release:
        make_parent(release)
        release.sh("helm install shop ./shop --wait")
        release.sh("kubectl exec shop-etcd-0 -- sh -c 'ETCDCTL_ENDPOINTS=$(cat $EXTRA) etcdctl --command-timeout=60s put /app/key kept'")
        release.put_secret("root", {"password": "secret"})
        release.sh("helm upgrade shop ./shop --wait --reuse-values -f -",
                   stdin=json.dumps({"etcd": {"auth": {"enabled": True, "users": ROOT_USER}}}))
        get = ("etcdctl", ADDRESS + ":30379", "--dial-timeout=60s", "--command-timeout=60s", "get", "/app/key")
        assert etcdctl(*get, "--user=root:secret").stdout == "/app/key\nkept\n"
        assert "user name is empty" in etcdctl(*get, status=1).stderr
        assert release.pods()[0]["metadata"]["annotations"]["note"] == "pod"
        assert len(release.sh("kubectl get pod,statefulset,networkpolicy -l team=shop,!job-name -o name").stdout.split()) == 3


def has_a_parent_that_expects_bitnami():
    """As APISIX does, it keeps its clients' settings among the subchart's values, and spells the address itself."""
    values = yaml.safe_load(FOR_APISIX)["etcd"] | {"prefix": "/app", "timeout": 30, "replicas": 1,
                                                   "auth": {"rbac": {"create": False}, "tls": {"enabled": False}}}
    values["service"]["port"] = 2379
    with Release("gateway", "shop-coracle", **values) as release:
        make_parent(release)
        (release.work / "shop/templates/NOTES.txt").write_text(
            "{{ .Release.Name }}-etcd.{{ .Release.Namespace }}.svc.{{ .Values.etcd.clusterDomain }}:{{ .Values.etcd.service.port }}")
        address = release.sh("helm install shop ./shop --wait").stdout.split()[-1]
        etcdctl("etcdctl", address, "--dial-timeout=60s", "--command-timeout=60s", "put", "/app/key", "kept")
        release.expect("kept")
        assert not release.get("services/shop-etcd")["spec"].get("publishNotReadyAddresses")


def moves_from_bitnami_and_grows_a_volume():
    """The old cluster has that chart's defaults: plain HTTP, and a password for root."""
    with Release("moved", tls={"enabled": False}, auth={"enabled": True, "users": ROOT_USER}, service={"name": "old-etcd"}) as release:
        with Cluster(debian_etcd()) as old:
            for words in ("put /app/key moved", "user add root:secret", "auth enable", "--user=root:secret snapshot save snapshot.db"):
                etcdctl("etcdctl", old.members[0], "--command-timeout=60s", *words.split(), cwd=release.work)
        release.put_secret("root", {"password": "secret"})
        release.sh(manual("Restore a snapshot file"))
        release.expect("moved")
        assert "user name is empty" in etcdctl("etcdctl", "old-etcd.moved.svc:2379", "get", "/app/key", status=1).stderr

        release.values |= {"restore": {"id": "file", "upload": True}, "storage": {"size": "20Gi"}}
        before = release.uids()
        release.sh(manual("A larger volume"))
        assert release.uids() == before
        release.sh(manual("A lost volume"))
        release.expect("moved")
        assert release.get("persistentvolumeclaims/data-etcd-2")["spec"]["resources"]["requests"]["storage"] == "20Gi"

        api(release.path + "persistentvolumeclaims", {"metadata": {"name": "saved"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        wait(lambda: "volumeName" in release.get("persistentvolumeclaims/saved")["spec"], "a volume")
        os.chmod(shutil.copy(release.work / "snapshot.db", release.volume("saved")), 0o644)
        release.ctl("put /app/key mistake")
        release.sh("helm uninstall etcd --cascade foreground --wait")
        release.upgrade(replicas=1, tls={}, restore={"id": "claim", "claim": "saved", "snapshot": "snapshot.db"})
        release.values |= {"replicas": 3, "restore": {}}  # two volumes have missed that restore
        with release.without_pod(0), release.killed_upgrade(""):
            for number in (1, 2):
                release.await_log(number, "older than the last restore")
        release.sh("kubectl rollout status statefulset/etcd")
        release.expect("moved")


def runs_the_manifests():
    """First those of the previous release, and then today's over them."""
    with Release("coracle") as release:
        def copy_manifests(root):
            release.sh(f"mkdir -p packaging; cp -r {root}/packaging/container packaging;"
                       'sed -i "s/:latest/:$IMAGE_TAG/; s/200m/20m/" packaging/container/*.yaml')

        rollout = "\nkubectl rollout status statefulset/etcd"
        copy_manifests("$NODE/previous")
        release.sh("kubectl delete namespace coracle\n" + manual("Kubernetes", "containers.md") + rollout)
        copy_manifests(ROOT)
        release.sh("kubectl apply -f packaging/container/kubernetes.yaml" + rollout)
        release.ctl("put /app/key kept")
        bucket = s3.Mock(address=(ADDRESS, 0))
        release.env |= {"S3_URL": f"http://{ADDRESS}:{bucket.server.server_port}", "S3_KEY_ID": s3.KEY_ID, "S3_SECRET": s3.SECRET}
        release.sh(manual("Back up to S3", "containers.md"))
        await_drill(release)
        release.sh(manual("Save a snapshot", "containers.md"))
        assert json.loads(release.sh("etcdutl snapshot status snapshot.db -w json").stdout)["totalKey"] == 1

        before = release.voters()
        release.lose(2)
        release.expect("kept")
        assert release.voters()["etcd-2"] != before["etcd-2"]
        release.lose(0, 1)
        for number in (0, 1):
            release.await_log(number, "have no quorum")
            assert not (release.volume(f"data-etcd-{number}") / "data/member/wal").exists()


if __name__ == "__main__":
    need("promtool")
    chosen = real_node.enter()
    add_custom_kinds()
    run_cases([recovers_from_disasters, keeps_old_names_and_certificates, moves_from_bitnami_and_grows_a_volume, runs_the_manifests,
               takes_back_failed_changes, takes_back_failed_changes_with_helm_4, upgrades_from_the_previous_chart,
               upgrades_while_a_member_is_down, changes_values_and_back, has_a_parent_that_expects_bitnami, abandons_a_restore,
               skips_no_release, follows_git, manages_users, applies_without_hooks, is_a_subchart, checks_values],
              only=chosen, at_once=3)
    if not chosen:
        check_all_ran()
    leave()
