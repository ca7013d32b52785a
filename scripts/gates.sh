#!/bin/sh
# Runs every gate over the tree, and shows for each that it fails on a bad sample, so that none can
# rot silently. clang-tidy, go vet and ansible-lint read what has changed (scripts/gates/changed.sh).
#   --quick     the slow gates read only uncommitted files
#   --all       clang-tidy and ansible-lint read everything; clang-tidy and go vet look deeper
# Ends with `N passed, N failed, N skipped`. A gate without its tool is skipped, but fails if CI is set.
set -u
cd "$(dirname "$0")/.."
depth=""
build=build-clang
case "${1:-}" in
"") changed=$(scripts/gates/changed.sh) ;;
--quick) changed=$(scripts/gates/changed.sh --uncommitted) ;;
--all) changed=$(scripts/gates/changed.sh && find src packaging -type f) depth=--deep ;;
*)
    echo "usage: scripts/gates.sh [--quick | --all]" >&2
    exit 2
    ;;
esac || exit 2
# Tests are held to clang-tidy from their first commit on; older ones are not.
new_tests=$(scripts/gates/changed.sh --added | grep '^tests/.*\.c$' | grep -v '^tests/gates/')
[ "${1:-}" != --quick ] || new_tests=$(echo "$new_tests" | grep -xF "$changed")
to_tidy=$(
    echo "$changed" | sed -n 's|^\(src/.*\)\.[ch]$|\1.c|p' | sort -u | xargs -r ls 2>/dev/null
    echo "$new_tests"
)
to_vet=$(echo "$changed" | grep '\.go$' | grep -v '^tests/gates/')
c_files="" # means all, so the list of the quick run always has one file
[ "${1:-}" != --quick ] ||
    c_files="src/lib/base/check.h $(echo "$changed" | grep '\.[ch]$' | grep -v '^tests/gates/')"
passed=0
failed=0
skipped=0
output=$(mktemp)
trap 'rm -f "$output"' EXIT

result() { # name, 0 where it is as it should be, 77 where a tool is missing
    if [ "$2" = 0 ]; then
        passed=$((passed + 1))
        echo "ok    $1"
    elif [ "$2" = 77 ] && [ -z "${CI:-}" ]; then
        skipped=$((skipped + 1))
        echo "skip  $1: $(tail -1 "$output")"
    else
        failed=$((failed + 1))
        echo "FAIL  $1"
        head -40 "$output"
    fi
}

holds() { # name, command...
    name=$1
    shift
    "$@" >"$output" 2>&1
    result "$name" $?
}

# The gate must fail, and say why: a gate that cannot start fails too.
refuses() { # name, text that it says, command...
    name=$1
    reason=$2
    shift 2
    "$@" >"$output" 2>&1
    case $? in
    0)
        echo "passed, though the sample is bad" >"$output"
        result "$name" 1
        ;;
    77) result "$name" 77 ;;
    *)
        grep -q "$reason" "$output"
        result "$name" $?
        ;;
    esac
}

warnings="-Wall -Wextra -Wconversion -Wno-sign-conversion -Wshadow -Wvla -Wmissing-prototypes -Wswitch-enum -Werror"

holds "format: the tree" scripts/format.sh --check $c_files
refuses "format: a bad sample" clang-format-violations scripts/format.sh --check tests/gates/bad_format.c
holds "includes: the tree" scripts/gates/includes.sh
refuses "includes: an upward include" "base may not see raft" scripts/gates/includes.sh tests/gates/upward
refuses "includes: a way around" "goes around" scripts/gates/includes.sh tests/gates/upward
refuses "includes: groups in a circle" "apart from its group" scripts/gates/includes.sh tests/gates/upward
refuses "includes: a program uses another" "another program" scripts/gates/includes.sh tests/gates/upward
holds "banned calls: the tree" scripts/gates/banned.sh $c_files
refuses "banned calls: a bad sample" "bad_call.c:8:" scripts/gates/banned.sh tests/gates/bad_call.c
problems="scripts/python scripts/docs/problems_page.py"
holds "problems: the tree" $problems
refuses "problems: no identifier" "does not end with LOG_PROBLEM" $problems tests/gates/bad_problem.c
refuses "problems: no remedy" "needs a cause and a remedy" $problems tests/gates/bad_problem.c
refuses "problems: no runbook" "has no runbook_url" $problems tests/gates/bad_alert.yml
holds "python types: the tree" scripts/gates/python.sh types
refuses "python types: a bad sample" no-untyped-def scripts/gates/python.sh types tests/gates/bad_python.py
holds "python lint: the tree" scripts/gates/python.sh lint
refuses "python lint: a bad sample" "imported but unused" scripts/gates/python.sh lint tests/gates/bad_python.py
holds "go format: the tree" scripts/gates/go.sh format
refuses "go format: a bad sample" "needs gofmt" scripts/gates/go.sh format tests/gates/go/bad.go
[ -z "$to_vet" ] || holds "go vet: what has changed" scripts/gates/go.sh vet $depth $to_vet
refuses "go vet: a bad sample" self-assignment scripts/gates/go.sh vet tests/gates/go/bad.go
holds "javascript: the tree" scripts/gates/javascript.sh
refuses "javascript: a bad sample" no-undef scripts/gates/javascript.sh tests/gates/bad_javascript.js
holds "chart: the tree" scripts/gates/chart.sh
refuses "chart: a bad sample" "unable to parse YAML" scripts/gates/chart.sh tests/gates/chart
holds "playbooks: the tree" scripts/gates/ansible.sh load
refuses "playbooks: a bad sample" "resolve module" scripts/gates/ansible.sh load tests/gates/collection
if echo "$changed" | grep -qE '^(packaging|scripts/gates)/ansible'; then
    holds "ansible-lint: the tree" scripts/gates/ansible.sh lint
    refuses "ansible-lint: a bad sample" "should be named" scripts/gates/ansible.sh lint tests/gates/collection
fi
refuses "warnings: a bad sample" conversion gcc $warnings -fsyntax-only tests/gates/bad_warning.c
holds "shell: the tree" scripts/gates/shell.sh
refuses "shell: a bad sample" SC2086 scripts/gates/shell.sh tests/gates/bad_shell.sh
holds "warnings: gcc's build" scripts/build-for-tests.sh plain
holds "warnings: clang's build" scripts/build-for-tests.sh clang
[ -z "$to_tidy" ] || holds "tidy: $(echo $to_tidy | wc -w) files" scripts/tidy.sh $depth $to_tidy
refuses "tidy: a bad sample" "after it is released" scripts/tidy.sh --alone tests/gates/bad_tidy.c
programs=build-test/src/cmd
holds "hardening: the programs" scripts/hardening.sh $programs/etcd $programs/etcdctl $programs/etcdutl \
    $programs/etcd-backup build-test/src/clients/library/libcoracle.so
sample=$(mktemp)
gcc -O2 -no-pie -fno-stack-protector -fcf-protection=none -U_FORTIFY_SOURCE tests/gates/bad_hardening.c -o "$sample"
refuses "hardening: a bad sample" "no stack protector" scripts/hardening.sh "$sample"
rm -f "$sample"
samples=$build/gate/symbols
rm -rf "$samples" # the bad samples of an earlier run
holds "symbols: the tree" scripts/gates/symbols.sh "$build"
mkdir -p "$samples"
for side in a b; do
    gcc -c tests/gates/symbols_$side.c -o $samples/$side.o && ar rc $samples/lib$side.a $samples/$side.o
done
refuses "symbols: a bad sample" "request_headers is defined in lib" scripts/gates/symbols.sh $samples
holds "calls: the tree" scripts/gates/calls.sh "$build"
samples=$(mktemp -d)
mkdir -p "$samples/up/src/serving/front/lib.p" "$samples/up/src/serving/api/lib.p" "$samples/circle/src/serving/api/lib.p"
gcc -c tests/gates/calls.c -DSELF=ping -DOTHER=pong -o "$samples/up/src/serving/front/lib.p/ping.o"
gcc -c tests/gates/calls.c -DSELF=pong -DOTHER=ping -o "$samples/up/src/serving/api/lib.p/pong.o"
cp "$samples"/up/src/*/*/lib.p/*.o "$samples/circle/src/serving/api/lib.p"
refuses "calls: an upward call" "front/ping calls upwards: pong" scripts/gates/calls.sh "$samples/up"
refuses "calls: a circle" "in a circle" scripts/gates/calls.sh "$samples/circle"
rm -rf "$samples"
refuses "include paths: an upward include" "raft/raft.h" \
    clang-22 -fsyntax-only "-I$build/inc/base" tests/gates/upward/src/lib/base/up.c
holds "tiers: the tree" scripts/python scripts/testing/tiers.py "$build"
samples=$(mktemp -d)
meson setup "$samples" tests/gates/tiers >/dev/null
for finding in "forgotten is not in exactly one tier" "unlisted_test.py is in no tier" "listed_test.py imports a test" \
    "topic forgotten has no essential test"; do
    refuses "tiers: $finding" "$finding" scripts/python scripts/testing/tiers.py "$samples" tests/gates/tiers
done
rm -rf "$samples"

echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" = 0 ]
