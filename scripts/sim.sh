#!/bin/sh
# Breaks simulated clusters on purpose (tests/sim/sim.h says how). --help lists the options.
# Builds what it needs (build-sim, and build-bugs for planted ones) with the tree as it is.
# Exit status: 0 nothing was found, 1 a checker failed, 2 wrong use.
set -eu
cd "$(dirname "$0")/.."
build=build-sim
options=""
for argument; do
    case $argument in
    --bug | --bug=*)
        build=build-bugs
        options=-Dbugs=true
        ;;
    esac
done
if [ ! -f $build/build.ninja ]; then
    scripts/configure.sh $build $options >$build.log 2>&1 || {
        cat $build.log >&2
        exit 2
    }
    rm -f $build.log
fi
ninja -C $build tests/sim/sim >$build/build.log 2>&1 || {
    grep -vE '^\[[0-9]+/[0-9]+\]' $build/build.log | head -60 >&2
    exit 2
}
exec $build/tests/sim/sim "$@"
