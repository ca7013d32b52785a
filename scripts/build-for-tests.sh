#!/bin/sh
# Builds the targets that are named, or all, in one of the ways that tests and gates need.
#
#     scripts/build-for-tests.sh KIND [TARGET...]
#
#   plain     build-test      as users run it; warnings are errors
#   asan      build-asan      the address and undefined sanitizers, and the costly checks (DCHECK)
#   tsan      build-tsan      the thread sanitizer, and pauses where threads hand over (base/pause.h)
#   bugs      build-bugs      with the planted bugs (base/bug.h)
#   fuzz      build-fuzz      libFuzzer programs
#   coverage  build-coverage  counts the lines that run
#   clang     build-clang     for clang-tidy and for the gates that read symbols; nothing is inlined
set -eu
cd "$(dirname "$0")/.."
kind=${1:-}
build=build-$kind
clang=clang-22
! command -v ccache >/dev/null || clang="ccache $clang" # Meson adds it only to its default compiler

configure() { # options of meson...
    [ -f "$build/build.ninja" ] && return
    said=$(scripts/configure.sh "$build" "$@" 2>&1) || {
        printf '%s\n' "$said" >&2
        exit 1
    }
}

configure_checked() { # more flags for the compiler, options of meson...
    flags=$1
    shift
    configure -Doptimization=1 -Ddebug=false -Db_lundef=false "-Dc_args=-g1 -DCORACLE_DCHECK $flags" "$@"
}

case $kind in
plain)
    build=build-test
    configure -Dwerror=true -Ddebug=false -Dc_args=-g1
    ;;
asan) configure_checked -fno-sanitize-recover=undefined -Db_sanitize=address,undefined ;;
tsan) configure_checked "" -Db_sanitize=thread -Dpauses=true ;;
bugs) configure -Dbugs=true -Dlto=false ;;
fuzz)
    export CC="$clang"
    configure_checked "" -Dfuzz=true
    ;;
coverage)
    # The counters lie in a mapped file (%c), because members end by signals, and all processes of
    # one program share that file (%m).
    export CC="$clang"
    profiles="'-fprofile-instr-generate=$(pwd -P)/$build/profiles/%m%c.profraw'" # Meson splits as a shell does
    configure_checked "$profiles -fcoverage-mapping -fprofile-update=atomic -mllvm -runtime-counter-relocation" \
        "-Dc_link_args=$profiles"
    ;;
clang)
    export CC="$clang"
    configure -Dwerror=true -Doptimization=0 -Ddebug=false
    ;;
*)
    echo "usage: scripts/build-for-tests.sh plain|asan|tsan|bugs|fuzz|coverage|clang [TARGET...]" >&2
    exit 2
    ;;
esac
shift
exec ninja --quiet -C "$build" "$@"
