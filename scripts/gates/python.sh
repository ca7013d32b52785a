#!/bin/sh
# The gates for Python, with the settings of pyproject.toml.
#   scripts/gates/python.sh lint [FILE...]    ruff, over all Python
#   scripts/gates/python.sh types [FILE...]   mypy, over all Python except the tests
# Exit status 77: ruff is not there. Debian 12 has no package of it, so deps.sh asks pip.
set -eu
cd "$(dirname "$0")/../.."
gate=${1:-}
[ $# = 0 ] || shift
case $gate in
lint)
    PATH=.deps/python/bin:$PATH
    command -v ruff >/dev/null || { echo "ruff is not installed" && exit 77; }
    exec ruff check --quiet --no-cache --output-format=concise "$@"
    ;;
types)
    [ $# -gt 0 ] || set -- $(find bench scripts packaging -name '*.py')
    exec /usr/bin/python3 -m mypy --cache-dir=.deps/mypy "$@"
    ;;
*)
    echo "usage: scripts/gates/python.sh lint|types [FILE...]" >&2
    exit 2
    ;;
esac
