"""A release of the chart in a namespace of its own, on the node of real_node.py."""
import base64
import contextlib
import functools
import json
import os
import re
import shutil
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

from harness import pki
from harness.programs import etcdctl, run
from harness.verdict import skip
from harness.waiting import wait_for
from integration.manual.ledger import blocks, ran

try:
    import yaml
except ImportError:
    skip("Python's yaml is not installed")

ADDRESS = "10.244.0.1"
PATIENCE_S = 600
CUSTOM = {"Issuer": "cert-manager.io", "Certificate": "cert-manager.io", "PodMonitor": "monitoring.coreos.com",
          "PrometheusRule": "monitoring.coreos.com"}


def manual(heading, page="helm.md"):
    return "".join(commands for commands, _ in blocks(page, heading)).strip()


UPGRADE = manual("Install")
CHECK, STOP, RESTORE = manual("Restore").splitlines()
ROOT_USER = {"root": {"password": {"secret": "root", "key": "password"}}}


def wait(condition, what):
    """Polls slowly, because each question costs the control plane's time."""
    return wait_for(lambda: condition() or time.sleep(1), what, PATIENCE_S)


@functools.cache
def api_tls():
    user = yaml.safe_load(Path(os.environ["KUBECONFIG"]).read_text())["users"][0]["user"]
    context = ssl.create_default_context(cafile="/etc/kubernetes/pki/ca.crt")
    context.load_cert_chain(*(pki.file_of(base64.b64decode(user[f"client-{part}-data"])) for part in ("certificate", "key")))
    return context


def api(path, body=None, method=None):
    """None if the object is missing or exists already, or if an eviction is refused."""
    request = urllib.request.Request(f"https://{ADDRESS}:6443{path}", body and json.dumps(body).encode(),
                                     {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S, context=api_tls()) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as error:
        assert error.code in (404, 409, 429), error.read()
        return None


def add_custom_kinds():
    anything = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind, group in CUSTOM.items():
        api("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": f"{kind.lower()}s.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": kind.lower() + "s"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": anything}]}})


def is_ready(pod):
    return "deletionTimestamp" not in pod["metadata"] and any(
        (condition["type"], condition["status"]) == ("Ready", "True") for condition in pod["status"].get("conditions", []))


class Release:
    def __init__(self, namespace, name="etcd", helm=3, **values):
        self.namespace, self.name, self.work = namespace, name, Path(namespace).resolve()
        self.path = f"/api/v1/namespaces/{namespace}/"
        # The static programs may be of another commit than the chart, and two cores hold few requests of 200m.
        self.values = values | {"image": {"tag": os.environ["IMAGE_TAG"]}, "resources": {"requests": {"cpu": "20m"}}}
        self.values.pop("onePerNode", None)  # of the manual's example
        self.env = {"KUBECONFIG": str(self.work / "kubeconfig")}
        if helm == 4:
            self.env["PATH"] = os.environ["HELM_4"] + ":" + os.environ["PATH"]

    def __enter__(self):
        self.work.mkdir()
        shutil.copy(next(Path().glob("coracle-*.tgz")), self.work)
        shutil.copy(os.environ["KUBECONFIG"], self.env["KUBECONFIG"])
        api("/api/v1/namespaces", {"metadata": {"name": self.namespace,
                                                "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.sh("kubectl config set-context --current --namespace " + self.namespace)
        return self

    def __exit__(self, failure, *_):
        if failure:
            print(self.sh("kubectl get pods -o wide; kubectl get events | tail -n 10; kubectl logs -l app.kubernetes.io/name"
                          " --all-containers --prefix --ignore-errors --tail 12 | cut -c -400", status=None).stdout, flush=True)
        else:
            api(self.path, method="DELETE")

    def sh(self, commands, **more):
        (self.work / "values.yaml").write_text(json.dumps(self.values))
        ran(commands)
        return run("bash", "-ec", commands, cwd=self.work, environment=self.env, timeout_s=PATIENCE_S, **more)

    def upgrade(self, flags="", **values):
        self.values |= values
        self.sh(f"{UPGRADE} {flags}")

    @contextlib.contextmanager
    def killed_upgrade(self, flags):
        """Helm runs until the block ends."""
        with subprocess.Popen(["bash", "-c", f"exec {UPGRADE} {flags}"], cwd=self.work, env=os.environ | self.env,
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as helm:
            try:
                yield helm
            finally:
                helm.kill()

    def render(self, flags=""):
        return self.sh("helm template etcd coracle-*.tgz -f values.yaml --kube-version 1.26.0 " + flags).stdout

    def get(self, path):
        return api(self.path + path)

    def put_secret(self, name, texts):
        api(f"{self.path}secrets/{name}", method="DELETE")
        api(self.path + "secrets", {"metadata": {"name": name}, "stringData": texts})

    def secret(self, name):
        return {key: base64.b64decode(value) for key, value in self.get("secrets/" + name)["data"].items()}

    def pods(self):
        """The members' Pods by their ordinals."""
        return {int(pod["metadata"]["name"].rsplit("-", 1)[1]): pod
                for pod in self.get("pods?labelSelector=statefulset.kubernetes.io/pod-name")["items"]}

    def uids(self):
        return {number: pod["metadata"]["uid"] for number, pod in self.pods().items()}

    def ctl(self, words, number=0, **more):
        return self.sh(f"kubectl exec {self.name}-{number} -c etcd -- etcdctl --dial-timeout=60s --command-timeout=60s {words}",
                       **more).stdout.strip()

    def voters(self):
        return {member.get("name"): member["ID"] for member in json.loads(self.ctl("member list -w json"))["members"]
                if not member.get("isLearner")}

    def await_ready(self):
        count = self.values.get("replicas", 3)
        wait(lambda: [is_ready(pod) for pod in self.pods().values()] == [True] * count, f"{count} ready Pods")

    def await_log(self, number, words):
        """In a container of today's Pod."""
        wait(lambda: any(words in path.read_text(errors="replace") for path in
                         Path("/var/log/pods").glob(f"*_{self.uids().get(number)}/*/*.log")), f"{words!r} in Pod {number}")

    def expect(self, value):
        """At each member."""
        self.await_ready()
        assert {self.ctl("get /app/key --print-value-only", number) for number in self.pods()} == {value}
        assert len(self.voters()) == len(self.pods())

    def delete_pods(self, *numbers):
        """Without the time to wait for each other."""
        before = self.uids()
        for number in numbers:
            api(f"{self.path}pods/{self.name}-{number}?gracePeriodSeconds=1", method="DELETE")
        wait(lambda: not {before.get(number) for number in numbers} & set(self.uids().values()), "the Pods' end")

    def lose(self, *numbers):
        for number in numbers:
            api(f"{self.path}persistentvolumeclaims/data-{self.name}-{number}", method="DELETE")
        self.delete_pods(*numbers)

    def evict(self, number):
        name = f"{self.name}-{number}"
        return api(f"{self.path}pods/{name}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})

    def volume(self, claim):
        return Path("/var/volumes", self.get("persistentvolumeclaims/" + claim)["spec"]["volumeName"])

    @contextlib.contextmanager
    def without_pod(self, number):
        """Its volume is in another zone meanwhile, so the Pod has no node and no address."""
        volume, zone = self.volume(f"data-{self.name}-{number}").name, "topology.kubernetes.io/zone"
        self.sh(f"kubectl label node node {zone}=here; kubectl label pv {volume} {zone}=away")
        self.delete_pods(number)
        yield
        assert "podIP" not in self.pods()[number]["status"]
        self.sh(f"kubectl label pv {volume} {zone}-")

    def make_own_certificates(self):
        """By the manual's commands."""
        commands = manual("Kubernetes", "containers.md").replace("coracle", self.namespace).splitlines()
        self.sh("\n".join(line for line in commands if "create namespace" not in line and " apply " not in line))

    def imitate_cert_manager(self):
        """Issues the Certificates of today's values."""
        items, authorities = list(yaml.safe_load_all(self.render())), {}
        issuers = {item["metadata"]["name"]: item["spec"] for item in items if item["kind"] == "Issuer"}
        for spec in sorted((item["spec"] for item in items if item["kind"] == "Certificate"), key=lambda spec: "isCA" not in spec):
            issuer = issuers[spec["issuerRef"]["name"]]
            if "selfSigned" in issuer:
                authorities[spec["secretName"]] = pki.Cert(spec["commonName"])
                continue
            authority = authorities[issuer["ca"]["secretName"]]
            usage = [oid for name, oid in (("server auth", pki.SERVER), ("client auth", pki.CLIENT)) if name in spec["usages"]]
            cert = pki.Cert(spec["commonName"], authority, spec.get("dnsNames", []) + spec.get("ipAddresses", []), usage=usage)
            self.put_secret(spec["secretName"], {"ca.crt": authority.pem.decode(), "tls.crt": cert.pem.decode(),
                                                 "tls.key": cert.key_pem.decode()})


def add_claim(release, name, mode="ReadWriteOnce"):
    api(release.path + "persistentvolumeclaims", {"metadata": {"name": name}, "spec": {
        "accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}}})


def as_app(release, *words):
    """What etcdctl prints for a client with the certificate of `app`."""
    files = {name: pki.file_of(text) for name, text in release.secret("etcd-client-app").items()}
    done = etcdctl("etcdctl", f"https://etcd-client.{release.namespace}.svc.cluster.local:2379", "--cacert", files["ca.crt"],
                   "--cert", files["tls.crt"], "--key", files["tls.key"], "--dial-timeout=60s", "--command-timeout=60s",
                   *words, status=None)
    return done.stdout + done.stderr


def sync(release, before_resources=lambda: None):
    """As Argo CD does it: from `helm template`, with the hooks of both an install and an upgrade."""
    def apply(*items):
        release.sh("kubectl apply -f -", stdin=yaml.safe_dump_all(items))

    def note(item, name):
        return item["metadata"].get("annotations", {}).get("helm.sh/" + name, "")

    def run_hooks(phase):
        hooks = [item for item in items if re.search(phase + "-(install|upgrade)", note(item, "hook"))]
        for hook in sorted(hooks, key=lambda hook: int(note(hook, "hook-weight"))):
            name = f"{hook['kind']}/{hook['metadata']['name']}"
            release.sh("kubectl delete --ignore-not-found " + name)
            apply(hook)
            if hook["kind"] == "Job":
                release.sh("kubectl wait --for condition=Complete --timeout 30m " + name)

    items = list(yaml.safe_load_all(release.render()))
    run_hooks("pre")
    before_resources()
    apply(*(item for item in items if not note(item, "hook")))
    release.await_ready()
    run_hooks("post")
