#!/bin/sh
# clang-tidy over the files named, or over all of src. The flags and the generated headers come
# from clang's own build of the tree. A file that has passed is read again only after it, or a header
# of it, has changed.
#   --deep   the analyzer follows eleven times as many paths of a function, in four times the time
#   --alone  files outside the build: the language's flags only
set -eu
cd "$(dirname "$0")/.."
if [ "${1:-}" = --alone ]; then
    shift
    for file; do
        clang-tidy-22 --quiet "$file" -- -std=gnu2x -D_GNU_SOURCE 2>/dev/null
    done
    exit
fi

export nodes=20000
if [ "${1:-}" = --deep ]; then
    shift
    nodes=225000 # the analyzer's default
fi

scripts/build-for-tests.sh clang
[ $# -gt 0 ] || set -- $(find src -name '*.c')
findings=$(mktemp)
trap 'rm -f "$findings"' EXIT
status=0
# Lines of: a file, one of its objects. Ninja makes the object anew when a header changes.
jq -r '[.[] | {key: (.file | ltrimstr("../")), value: .output}] | from_entries as $objects
    | $ARGS.positional[] | "\(.) \($objects[.] // "none")"' build-clang/compile_commands.json --args "$@" |
    xargs -P "$(nproc)" -L1 sh -c '
        object=build-clang/$2
        passed=$object.tidy-$nodes
        [ "$passed" -nt "$object" ] && [ "$passed" -nt .clang-tidy ] && exit
        clang-tidy-22 --quiet -p build-clang --extra-arg=-Xclang --extra-arg=-analyzer-config \
            --extra-arg=-Xclang --extra-arg=max-nodes=$nodes "$1" 2>/dev/null || exit 1
        [ ! -f "$object" ] || touch "$passed"' sh >"$findings" || status=1
# A finding in a header comes once for each file that includes it.
awk '/: (error|warning): / { is_repeat = seen[$0]++ } !is_repeat' "$findings"
exit $status
