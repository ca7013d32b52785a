#!/bin/sh
# Prints the tag under which kubeadm and etcd-operator take the image for a release of etcd.
#   scripts/packages/image-tag.sh [EMULATOR] ETCD
# Both read the tag as a semantic version. A tag may hold no `+` and no `~`.
set -eu
versions=$("$@" --version)
version_of() {
    echo "$versions" | sed -n "s/^$1 Version: //p"
}
echo "$(version_of etcd)-coracle.$(version_of Coracle)" | tr '+~' ..
