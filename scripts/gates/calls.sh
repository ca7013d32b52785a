#!/bin/sh
# Calls run in one direction only. This reads the symbols of the built objects,
# so it also finds a call that needs no include because a lower header declares it.
#  1. No folder uses a symbol of a folder that comes later in src/meson.build.
#  2. The files of a folder do not use each other in a circle, except in $machines: each of those is
#     one state machine.
# Usage: scripts/gates/calls.sh [BUILD_FOLDER]
set -eu
root=$(dirname "$0")/../..
build=${1:-$root/build}
machines="consensus/raft consensus/replica"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Objects of files that have moved would count twice.
[ ! -f "$build/build.ninja" ] || ninja -C "$build" -t cleandead >/dev/null
# Lines of: rank, folder, file, nm's kind (U: used but not defined), symbol.
rank=0
for folder in $(sed -n "s/^subdir('\([a-z0-9_/]*\)').*/\1/p" "$root/src/meson.build"); do
    rank=$((rank + 1))
    [ -d "$build/src/$folder" ] || continue
    find "$build/src/$folder" -name '*.o' -exec nm --extern-only --print-file-name {} + |
        sed "s|.*/\([^/]*\)\.o:.* \(. [^ ]*\)$|$rank $folder $folder/\1 \2|"
done >"$work/symbols"
if [ ! -s "$work/symbols" ]; then
    echo "calls.sh: no object in $build" >&2
    exit 1
fi

status=0
awk -v machines=" $machines " '
    NR == FNR { if ($4 != "U") { rank[$5] = $1; file[$5] = $3 }; next }
    $4 != "U" || !($5 in rank) { next }
    rank[$5] > $1 { print $3 " calls upwards: " $5 " of " file[$5] >"/dev/stderr"; bad = 1 }
    rank[$5] == $1 && !index(machines, " " $2 " ") { print $3, file[$5] }
    END { exit bad }' "$work/symbols" "$work/symbols" >"$work/calls" || status=1
if ! tsort <"$work/calls" >/dev/null; then
    echo "calls.sh: the files above call each other in a circle" >&2
    status=1
fi
exit $status
