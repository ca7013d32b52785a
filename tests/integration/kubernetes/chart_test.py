#!/usr/bin/env python3
"""What the packaged chart makes of its values. It needs only Helm, and no node.

    chart_test.py
"""
import re
import shutil
import tempfile

from harness import foreign, kept
from harness.programs import run
from harness.verdict import run_cases

from release import yaml
from rendering import template

EVERY_POD = "archive.enabled=true,monitoring.enabled=true,tls.secret=own"


def refuses_mistakes(chart):
    for values, words in {"replica=3": "replica", "replicas=0": "replicas", "settings.ETCD_DATA_DIR=/tmp": "ETCD_DATA_DIR",
                          "auth.users.app.roles={app}": "auth.enabled", "restore.timeline=1": "restore.id",
                          "restore.id=a": "restore.timeline", "restore.id=a,restore.snapshot=a.db": "restore.claim",
                          "restore.id=a,restore.timeline=1,restore.time=yesterday": "time",
                          "restore.id=a,restore.member=other-1": "restore.member",
                          "restore.undo=a": "restore.id", "restore.id=a,restore.undo=a": "new restore.id",
                          "restore.id=b,restore.undo=a,restore.timeline=1": "one of",
                          "restore.id=b,restore.undo=a,restore.member=etcd-1": "earlier restore",
                          "restore.id=b,restore.undo=a@other-1": "etcd-1", "restore.id=a,restore.undo=a@etcd-1": "new restore.id",
                          "settings.ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2397": ":2379",
                          "tls.enabled=false,auth.enabled=true": "root.password"}.items():
        assert words in template(chart, values, status=1).stderr, values


def an_undo_may_name_a_pod(chart):
    for source, undo, member in ("undo=a2", "a2", ""), ("undo=a2@etcd-1", "a2", "1"), ("member=etcd-2", "", "2"):
        text = template(chart, f"{EVERY_POD},restore.id=b,restore.{source}").stdout
        assert set(re.findall(r'RESTORE_(UNDO|MEMBER)\W+value: "?(\w*)', text)) == {("UNDO", undo), ("MEMBER", member)}


def a_restore_may_choose_its_users(chart):
    for more, chosen in ("", set()), (",restore.oldUsers=true", {"OLD"}), (",restore.newUsers=true", {"NEW"}):
        text = template(chart, f"{EVERY_POD},restore.id=b,restore.timeline=1{more}").stdout
        assert set(re.findall(r'RESTORE_(OLD|NEW)_USERS\W+value: "?\w', text)) == chosen


def a_name_stays_text(chart):
    assert "name: 123" not in template(chart, "fullnameOverride=a,tls.secret=own", name="123").stdout


def long_names_give_valid_labels(chart):
    """A selector cannot change, so a label that was valid stays as it was."""
    def labels(node):
        if isinstance(node, dict):
            yield from (value for key, value in node.items() if key == "app.kubernetes.io/name")
        for inner in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
            yield from labels(inner)
    values = EVERY_POD + ",networkPolicy.enabled=true,auth.enabled=true"
    for name in ("n" * length for length in range(47, 53)):
        items = [item for item in yaml.safe_load_all(template(chart, values, name=name).stdout) if item]
        found, wanted = set(labels(items)), {f"coracle.{name}{suffix}" for suffix in ("", "-setup", "-archive")}
        assert len(found) == 3 and max(map(len, found)) <= 63 and {label for label in wanted if len(label) <= 63} <= found, found
        assert all(len(item["metadata"]["name"]) <= 63 for item in items if item["kind"] in ("Job", "Service")), name
    assert "fullnameOverride" in template(chart, values, name="n" * 53, status=1).stderr


def a_digest_pins_every_image(chart):
    digest = "sha256:" + "0" * 64
    text = template(chart, f"{EVERY_POD},image.digest={digest}").stdout
    assert set(re.findall(r"image: \S+-shell(.*)", text)) == {"@" + digest}


def asks_a_users_issuer_for_no_new_name(chart):
    """The issuer may refuse a name that it has not signed for chart 0.4.0."""
    def names(values):
        return next(set(item["spec"]["dnsNames"]) for item in yaml.safe_load_all(template(chart, values).stdout)
                    if item["kind"] == "Certificate" and item["metadata"]["name"] == "etcd-member")
    issued = "tls.certManager.enabled=true"
    assert names(issued) - names(issued + ",tls.certManager.issuerRef.name=vault") == {
        "etcd", "etcd.ns", "etcd.ns.svc", "etcd.ns.svc.cluster.local"}


def the_manuals_installation_has_authentication(chart):
    def is_on(*flags):
        items = yaml.safe_load_all(template(chart, "replicas=3", *flags).stdout)
        return next(item["data"]["AUTH"] for item in items if "AUTH" in item.get("data", {})) == "true"
    with tempfile.NamedTemporaryFile("w") as values:
        print(re.search(r"```yaml\n(.*?)```", (foreign.ROOT / "docs/deploying/helm.md").read_text(), re.S)[1], file=values, flush=True)
        assert is_on("-f", values.name) and not is_on()


def only_the_archiver_gets_its_service_account(chart):
    text = template(chart, EVERY_POD + ",pod.serviceAccountName=reader,archive.serviceAccountName=writer").stdout
    pods = [(item["kind"], item["spec"]["template"]["spec"]) for item in yaml.safe_load_all(text) if "template" in item.get("spec", {})]
    assert {(kind, pod["serviceAccountName"], pod["serviceAccount"]) for kind, pod in pods} == {
        ("StatefulSet", "reader", "reader"), ("Job", "reader", "reader"), ("Deployment", "writer", "writer")}


def an_upgrade_renders_as_an_install(chart):
    assert template(chart, EVERY_POD).stdout == template(chart, EVERY_POD, "--is-upgrade").stdout


def a_finished_restore_withdraws_no_password(_):
    """Its values may stay, and the Jobs run again with each change."""
    script = '. "$0"; has_no_password() { false; }; scramble_password() { echo "$1"; }; withdraw_restored_password app yes'
    for variables, withdrawn in ({}, "app\n"), ({"RESTORE_IS_DONE": "true", "HOOKS_ARE_IGNORED": "true"}, ""):
        done = run("sh", "-c", script, foreign.ROOT / "packaging/helm/coracle/files/users.sh", environment=variables)
        assert done.stdout == withdrawn, variables


def old_values_still_render(chart):
    """With --reuse-values, the defaults of the chart that was installed first take the place of today's."""
    with tempfile.TemporaryDirectory() as folder:
        run("tar", "-C", folder, "-xf", chart)
        for release in "0.3.0", "0.5.0":
            shutil.copy(kept.DATA / f"helm-1/values-{release}.yaml", folder + "/coracle/values.yaml")
            assert "kind: StatefulSet" in template(folder + "/coracle", EVERY_POD + ",auth.enabled=true").stdout


def only_a_rolling_upgrade_may_not_skip_a_release(chart):
    older, step, newer = map(foreign.oldest_peer, (-1, 0, 1))
    script = """. "$0/common.sh"; . "$0/jobs.sh"; etcd() { echo "Coracle Version: $IMAGE"; }
        members=$(for version in $RUNS; do echo "$version id started voter"; done)
        fetch_briefly() { version=${1#*etcd-}; echo "coracle_build_info{version=\\"${version%.etcd:*}\\"} 1"; }
        check_upgrade_path "$(cat "$0/OLDEST_PEER")" """
    for runs, image, more, stops in [
            ([step, older], newer, {}, True), ([older, older], step + "+1.gabc", {}, True), ([step, newer], newer, {}, False),
            ([older, older], step, {}, False), ([older], newer, {}, False), ([older, older], newer, {"RESTORE_ID": "a"}, False),
            ([older, older], newer, {"RESTORE_ID": "a", "RESTORE_IS_DONE": "true"}, True)]:
        done = run("sh", "-c", script, foreign.ROOT / "packaging/helm/coracle/files", status=int(stops),
                   environment={"CLUSTER": "etcd", "RESTORE_ID": "", "IMAGE": image, "RUNS": " ".join(runs)} | more)
        assert (f"runs {older}: upgrade to {step} first (docs/operating/upgrade.md)" in done.stderr) == stops, done.stderr
    for values, checks in ("replicas=3", True), ("preflight=false", False), ("rollout=false", False):
        assert bool(re.search(rf"(?m)^ *check_upgrade_path {step}$", template(chart, values).stdout)) == checks, values


def a_line_break_is_refused_only_for_a_new_root(chart):
    script = """. "$0/common.sh"
        etcdctl() { case $* in "user get root") $HAS_ROOT ;; "auth enable") echo enabled ;; esac; }
        enable_auth"""
    for has_root, status, said in ("true", 0, "enabled"), ("false", 1, "line break"):
        done = run("sh", "-c", script, foreign.ROOT / "packaging/helm/coracle/files", status=status,
                   environment={"HAS_ROOT": has_root, "ROOT_PASSWORD": "secret\r"})
        assert said in done.stdout + done.stderr, done


def openshift_assigns_its_own_ids(chart):
    def ids(values, *flags):
        text = template(chart, values, *flags).stdout
        return set(re.findall(r"(runAsUser|runAsGroup|fsGroup): (\d+)", text)), text.count("runAsNonRoot: true")
    openshift = "--api-versions", "security.openshift.io/v1"
    usual, pods = ids(EVERY_POD)
    assert usual == {(name, "65532") for name in ("runAsUser", "runAsGroup", "fsGroup")} and pods > 2
    assert ids(EVERY_POD, *openshift) == (set(), pods)
    assert ids(EVERY_POD + ",pod.securityContext.runAsUser=65532", *openshift)[0] == {("runAsUser", "65532")}
    assert ids(EVERY_POD + ",pod.securityContext.fsGroup=null")[0] == usual - {("fsGroup", "65532")}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        run_cases([refuses_mistakes, a_name_stays_text, a_digest_pins_every_image, asks_a_users_issuer_for_no_new_name,
                   an_upgrade_renders_as_an_install, a_finished_restore_withdraws_no_password, an_undo_may_name_a_pod,
                   long_names_give_valid_labels, old_values_still_render, only_a_rolling_upgrade_may_not_skip_a_release,
                   a_line_break_is_refused_only_for_a_new_root, the_manuals_installation_has_authentication,
                   only_the_archiver_gets_its_service_account, openshift_assigns_its_own_ids,
                   a_restore_may_choose_its_users],
                  run(foreign.ROOT / "scripts/package-chart.sh", work).stdout.strip())
