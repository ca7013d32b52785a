"""What a test does through the API server: Pods, a writer and a watcher."""
import base64
import http.client
import json
import ssl
import threading

from harness.waiting import wait_for

from nodes import ENGINE, START_S, yaml

PODS = "/api/v1/namespaces/default/pods"
NOTES = "/api/v1/namespaces/default/configmaps"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
PODS_PER_NODE = 110
HUNG_UP = ConnectionError, ssl.SSLEOFError, http.client.IncompleteRead


class Api:
    def __init__(self, node):
        self.address = node.address
        user = yaml.safe_load((node.files / "super-admin.conf").read_text())["users"][0]["user"]
        both = node.root / "user.pem"
        both.write_bytes(b"".join(base64.b64decode(user["client-%s-data" % part]) for part in ("certificate", "key")))
        self.tls = ssl.create_default_context(cafile=node.files / "pki/ca.crt")
        self.tls.load_cert_chain(both)
        self.of_thread = threading.local()

    def disconnect(self):
        self.of_thread.connection = None

    def send(self, method, path, body=None):
        if not getattr(self.of_thread, "connection", None):
            self.of_thread.connection = http.client.HTTPSConnection(self.address, 6443, context=self.tls, timeout=START_S)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.of_thread.connection.request(method, path, body and json.dumps(body), {"Content-Type": kind})
        return self.of_thread.connection.getresponse()

    def attempt(self, method, path, body=None):
        """None if the server has failed, as it may while the members elect a leader."""
        try:
            answer = self.send(method, path, body)
            text = answer.read()
        except HUNG_UP:
            return self.disconnect()
        if answer.status >= 500 or answer.status == 429:
            return None
        assert answer.status < 300, (method, path, answer.status, text)
        return json.loads(text)

    def call(self, method, path, body=None):
        return wait_for(lambda: self.attempt(method, path, body), (method, path), START_S)

    def items(self, path):
        """In pages, as kubectl lists them."""
        found, more = [], ""
        while more is not None:
            page = self.call("GET", path + "?limit=500&continue=" + more)
            found += page["items"]
            more = page["metadata"].get("continue")
        return found

    def add_node(self, name, pods):
        room = {"pods": pods, "cpu": 100, "memory": "100Gi"}
        metadata = {"name": name, "annotations": {"kubeadm.alpha.kubernetes.io/cri-socket": ENGINE}}
        self.call("POST", "/api/v1/nodes", {"metadata": metadata, "status": {"capacity": room, "allocatable": room}})

    def mirror(self, node, name):
        """The kubelet publishes a static Pod so. kubeadm finds the members by these Pods."""
        pod = node.manifest(name)
        pod["metadata"]["name"] += "-" + node.name
        pod["metadata"]["annotations"]["kubernetes.io/config.mirror"] = "static"
        pod["spec"]["nodeName"] = node.name
        self.call("POST", "/api/v1/namespaces/kube-system/pods", pod)

    def deploy(self, pods_max):
        """No kubelet reports, so the Pods tolerate nodes that are not ready, and end without a grace period."""
        for number in range(pods_max // PODS_PER_NODE + 1):
            self.add_node("worker%d" % number, PODS_PER_NODE)
        labels = {"app": "load"}
        pod = {"containers": [{"name": "load", "image": "localhost/load"}], "tolerations": [{"operator": "Exists"}],
               "terminationGracePeriodSeconds": 0}
        self.call("POST", DEPLOYMENTS, {"metadata": {"name": "load"}, "spec": {
            "replicas": 0, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}})

    def scale(self, pods):
        self.call("PATCH", DEPLOYMENTS + "/load", {"spec": {"replicas": pods}})

    def scale_and_wait(self, pods):
        """Returns when so many Pods have a node. The server answers the list and the watch from its cache, so the
        wait costs the members nothing."""
        path = PODS + "?fieldSelector=spec.nodeName!%3D&resourceVersion="
        listed = self.call("GET", path + "0")
        self.scale(pods)
        count, version = len(listed["items"]), listed["metadata"]["resourceVersion"]
        while count != pods:  # the server ends a watch that falls behind
            for event in map(json.loads, self.send("GET", path + version + "&watch=1")):
                count += {"ADDED": 1, "MODIFIED": 0, "DELETED": -1}[event["type"]]
                version = event["object"]["metadata"]["resourceVersion"]
                if count == pods:
                    break
            self.disconnect()


def versions_of(items):
    return {item["metadata"]["name"]: int(item["metadata"]["resourceVersion"]) for item in items}


class Notes:
    """Makes ConfigMaps all the time, and watches them. Each has a name of its own and never changes."""

    def __init__(self, api):
        self.api = api
        self.acknowledged = {}  # name: resource version
        self.seen = []  # (name, resource version), as the watch gave them
        self.tried = 0
        self.stopping = threading.Event()

    def write_one(self):
        self.tried += 1
        note = self.api.attempt("POST", NOTES, {"metadata": {"name": "note-%d" % self.tried, "labels": {"note": "yes"}}})
        self.acknowledged |= versions_of([note] if note else [])

    def write(self):
        while not self.stopping.wait(0.1):
            self.write_one()

    def watch(self, version):
        """Goes on from the last version, as an informer does. A version that is too old fails the test: the server's
        cache would have had to start again, because its watch at the members had failed."""
        while not self.stopping.is_set():
            path = NOTES + "?watch=1&labelSelector=note&timeoutSeconds=10&allowWatchBookmarks=true&resourceVersion="
            try:
                for event in map(json.loads, self.api.send("GET", path + version)):
                    assert event.get("type") in ("ADDED", "BOOKMARK"), event
                    version = event["object"]["metadata"]["resourceVersion"]
                    if event["type"] == "ADDED":
                        self.seen += versions_of([event["object"]]).items()
            except HUNG_UP:
                self.api.disconnect()

    def start(self):
        listed = self.api.call("GET", NOTES + "?labelSelector=note")
        self.seen = sorted(versions_of(listed["items"]).items(), key=lambda pair: pair[1])
        self.stopping.clear()
        self.threads = [threading.Thread(target=self.write, daemon=True),
                        threading.Thread(target=self.watch, args=[listed["metadata"]["resourceVersion"]], daemon=True)]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
