#!/bin/sh
# Builds with sanitizers and with the costly checks (DCHECK).
#   asan   everything into build-asan, with the address and undefined sanitizers
#   tsan   what suite `threads` runs into build-tsan, with the thread sanitizer and with pauses
#          where threads hand work over (src/base/pause.h)
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in
asan) options="-Db_sanitize=address,undefined" ;;
tsan) options="-Db_sanitize=thread -Dpauses=true" ;;
*)
    echo "usage: scripts/build-sanitized.sh asan|tsan" >&2
    exit 2
    ;;
esac
build=build-$1
[ -f "$build/build.ninja" ] || meson setup "$build" $options -Doptimization=1 -Ddebug=false \
    -Db_lundef=false "-Dc_args=-g1 -DCORACLE_DCHECK" >/dev/null

targets=all
if [ "$1" = tsan ]; then
    ninja -C "$build" build.ninja >/dev/null
    targets=$(jq -r --arg build "$(pwd -P)/$build/" \
        --slurpfile tests "$build/meson-info/intro-tests.json" '
        [$tests[0][] | select(.suite | index("coracle:threads")) | .depends[]] as $needed
        | .[] | select(.id | IN($needed[])) | .filename[0] | ltrimstr($build)' \
        "$build/meson-info/intro-targets.json")
fi
exec ninja --quiet -C "$build" $targets
