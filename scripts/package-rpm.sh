#!/bin/sh
# Makes an RPM of the static programs, for CentOS 7 and later: dist/coracle-VERSION-1.ARCH.rpm
#   scripts/package-rpm.sh [DEST [BUILD [VERSION]]]     BUILD: static programs that are built already
# CORACLE_ARCH=arm64 selects the cross build.
set -eu
cd "$(dirname "$0")/.."
. scripts/packages/common.sh
dest=${1:-dist}
build=${2:-}
version=${3:-$version}
[ -n "$build" ] || build_static
! readelf -d "$build/src/cmd/etcd" | grep -q NEEDED || fail "$build/src/cmd/etcd is not static"

scripts/packages/rpm.sh "$dest" "$build" "$version"
