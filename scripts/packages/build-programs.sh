#!/bin/sh
# Builds the programs of all packages, which each package's script would otherwise do when it runs.
set -eu
cd "$(dirname "$0")/../.."
. scripts/packages/common.sh
build_release
build_static
[ "$arch" != amd64 ] || CORACLE_ARCH=arm64 scripts/packages/build-programs.sh
