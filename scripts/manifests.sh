#!/bin/sh
# Makes the manifests for Kubernetes from the Helm chart. Run it after each change of the chart.
#   scripts/manifests.sh [DEST]     DEST: packaging/container
set -eu
cd "$(dirname "$0")/.."
dest=${1:-packaging/container}

render() { # template, file, first line
    # Without Helm's hooks nothing records that the cluster has run, so people replace members.
    objects=$(helm template etcd packaging/helm/coracle --kube-version 1.26.0 --show-only "templates/$1" \
        --set archive.enabled=true,settings.ETCD_AUTO_REPAIR=null)
    printf '# %s\n# scripts/manifests.sh makes this file from the Helm chart.\n%s\n' "$3" "$objects" |
        grep -v '^# Source: ' >"$dest/$2"
}

render members.yaml kubernetes.yaml \
    "Three members with storage and TLS. docs/deploying/containers.md shows how to make the Secret etcd-tls."
render archive.yaml kubernetes-archive.yaml \
    "The continuous backup for kubernetes.yaml. docs/deploying/containers.md shows how to make the Secret etcd-archive."
