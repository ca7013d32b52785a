#!/bin/sh
# Calls run in one direction only. This reads the symbols of the built libraries,
# so it also finds a call that needs no include because a lower header declares it.
#  1. No folder uses a symbol of a folder that comes later in src/meson.build.
#  2. Within the folders of $layered, the files do not use each other in a circle.
# Usage: scripts/calls.sh [BUILD_FOLDER]
set -eu
root=$(dirname "$0")/..
build=${1:-$root/build}
layered="front api v2"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Lines of: rank, folder, file, nm's kind (U: used but not defined), symbol.
rank=0
for folder in $(sed -n "s/^subdir('\([a-z0-9_]*\)').*/\1/p" "$root/src/meson.build"); do
    rank=$((rank + 1))
    for library in "$build/src/$folder"/*.a; do
        [ -f "$library" ] || continue
        nm --extern-only "$library" | awk -v rank=$rank -v folder="$folder" '
            /\.o:$/ { sub(/.*\//, ""); sub(/\.o:$/, ""); file = folder "/" $0; next }
            NF >= 2 { print rank, folder, file, $(NF - 1), $NF }'
    done
done >"$work/symbols"
if [ ! -s "$work/symbols" ]; then
    echo "calls.sh: no library in $build" >&2
    exit 1
fi

status=0
awk -v layered=" $layered " '
    NR == FNR { if ($4 != "U") { rank[$5] = $1; file[$5] = $3 }; next }
    $4 != "U" || !($5 in rank) { next }
    rank[$5] > $1 { print $3 " calls upwards: " $5 " of " file[$5] >"/dev/stderr"; bad = 1 }
    rank[$5] == $1 && index(layered, " " $2 " ") { print $3, file[$5] }
    END { exit bad }' "$work/symbols" "$work/symbols" >"$work/calls" || status=1
if ! tsort <"$work/calls" >/dev/null; then
    echo "calls.sh: the files above call each other in a circle" >&2
    status=1
fi
exit $status
