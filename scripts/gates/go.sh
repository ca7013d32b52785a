#!/bin/sh
# The gates for Go. Exit status 77: Go is not there.
#   scripts/gates/go.sh format [FILE...]        gofmt, over all Go
#   scripts/gates/go.sh vet [--deep] FILE...    go vet, over the packages of these files
# vet first compiles all that a package imports. For Kubernetes that takes minutes, so only --deep does it.
set -eu
cd "$(dirname "$0")/../.."
go=$(scripts/python scripts/gates/tool.py go)
export GOFLAGS=-mod=readonly GOWORK=off CGO_ENABLED=0 # as the tests build, to share Go's cache with them
gate=${1:-}
[ $# = 0 ] || shift
case $gate in
format)
    gofmt=$("$go" env GOROOT)/bin/gofmt
    # shellcheck disable=SC2046 # our paths have no blanks
    [ $# -gt 0 ] || set -- $(find bench examples scripts tests -name '*.go' ! -path 'tests/gates/*')
    unformatted=$("$gofmt" -l "$@")
    [ -z "$unformatted" ] || { echo "$unformatted" | sed 's/$/ needs gofmt -w/' && exit 1; }
    ;;
vet)
    is_deep=false
    [ "${1:-}" != --deep ] || { is_deep=true && shift; }
    for package in $(for file; do dirname "$file"; done | sort -u); do
        if $is_deep || ! grep -q '"k8s\.io/' "$package"/*.go; then
            "$go" -C "$package" vet .
        fi
    done
    ;;
*)
    echo "usage: scripts/gates/go.sh format [FILE...] | vet [--deep] FILE..." >&2
    exit 2
    ;;
esac
