#!/bin/sh
# Builds the programs and, if cmocka is installed, the tests.
#   scripts/build.sh [FOLDER [TARGET...]]     FOLDER: build
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"
build=${1:-build}
if [ ! -f "$build/build.ninja" ]; then
    # Without cmocka there are no tests to build, and nothing else is missed.
    tests=true
    pkg-config --exists cmocka || tests=false
    scripts/configure.sh "$build" -Dtests=$tests
fi
[ $# = 0 ] || shift
exec ninja -C "$build" "$@"
