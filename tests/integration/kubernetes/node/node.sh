#!/bin/bash
# Runs a command on a real one-node Kubernetes (kubeadm, kubelet, containerd, runc) inside namespaces.
#   node.sh FOLDER COMMAND...
# FOLDER holds the images, and gets all that the node writes. No link leads out of the node's network, and
# all its processes end with the command. real_node.py sets PATH, CNI_PLUGINS, VERSION and ETCD_TAG.
# OWN_CONTROLLER may name a program that replaces the StatefulSet controller.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
# shellcheck source=tests/harness/container_host.sh
. "$here/../../../harness/container_host.sh"
address=10.244.0.1

make_network() {
    hostname node
    ip link set lo up
    ip link add cni0 address 02:00:00:00:00:01 up type bridge
    ip address add $address/16 dev cni0
    ip route add default dev cni0
    rm -f /etc/resolv.conf /etc/hosts
    printf 'nameserver %s\nsearch cluster.local\n' $address >/etc/resolv.conf
    printf '127.0.0.1 localhost\n%s node\n' $address >/etc/hosts
    mkdir -p /etc/cni/net.d
    cat >/etc/cni/net.d/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
 "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/16"}}]}
END
}

start_containerd() {
    cat >/etc/containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni.bin_dir = "$CNI_PLUGINS"
END
    containerd -c /etc/containerd.toml &>/var/log/containerd.log &
    until [ -S /run/containerd/containerd.sock ]; do kill -0 $! && sleep 0.2 || return; done
    for image in "$node"/*.tar; do ctr -n k8s.io images import "$image"; done
}

start_kubernetes() {
    sed "s/ADDRESS/$address/; s/VERSION/$VERSION/; s/ETCD_TAG/$ETCD_TAG/" "$here/kubeadm.yaml" >/etc/kubeadm.yaml
    [ -n "$OWN_CONTROLLER" ] || sed -i /OWN_CONTROLLER/d /etc/kubeadm.yaml
    while sleep 1; do # in place of systemd
        [ ! -e /var/lib/kubelet/config.yaml ] ||
            kubelet --config /var/lib/kubelet/config.yaml --kubeconfig /etc/kubernetes/kubelet.conf --node-ip $address || :
    done &>/var/log/kubelet.log &
    kubeadm init --config /etc/kubeadm.yaml
    # As a Pod it would be privileged, and could write to /proc/sys.
    kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode nftables --oom-score-adj 0 --conntrack-max-per-core 0 \
        --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 &>/var/log/kube-proxy.log &
    [ -z "$OWN_CONTROLLER" ] || "$OWN_CONTROLLER" &>/var/log/statefulset.log &
    coredns -conf "$here/Corefile" &>/var/log/dns.log &
    kubectl wait node/node --for condition=Ready --timeout 5m
}

make_volumes() {
    for number in $(seq 100); do
        mkdir -p "/var/volumes/$number"
        cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: "$number"}
spec:
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  local: {path: /var/volumes/$number}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
    done | kubectl create -f - >/dev/null
}

enter_namespaces "$@"
export KUBECONFIG=/etc/kubernetes/super-admin.conf
make_network
{
    start_containerd
    start_kubernetes
    make_volumes
} >/var/log/start.log
"${@:2}"
