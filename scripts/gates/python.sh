#!/bin/sh
# The gates for Python, with the settings of pyproject.toml.
#   scripts/gates/python.sh lint [FILE...]    ruff, over all Python
#   scripts/gates/python.sh types [FILE...]   mypy, over all Python except the tests
# Exit status 77: the tools are not there; scripts/deps.sh --lint installs them.
set -eu
cd "$(dirname "$0")/../.."
tools=.deps/venv/bin
[ -x $tools/ruff ] || { echo "ruff and mypy are not installed" && exit 77; }
gate=${1:-}
[ $# = 0 ] || shift
case $gate in
lint)
    exec $tools/ruff check --quiet --no-cache --output-format=concise "$@"
    ;;
types)
    [ $# -gt 0 ] || set -- $(find bench examples scripts packaging -name '*.py')
    exec $tools/mypy --cache-dir=.deps/mypy "$@"
    ;;
*)
    echo "usage: scripts/gates/python.sh lint|types [FILE...]" >&2
    exit 2
    ;;
esac
