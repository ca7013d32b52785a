#!/bin/sh
# Searches for new faults with libFuzzer, and with new seeds for the simulator and for members (docs/internals/testing.md).
#
#   scripts/search.sh --minutes N   installs what is missing, builds, and then searches for so long
#   scripts/search.sh --coverage    counts the lines that fuzzing reaches in the parsers before a login
#   scripts/search.sh --help        lists the other options
#
# Exit status: 0 nothing was found, 1 something failed, 2 wrong use.
set -eu
scripts=$(dirname "$0")
case " $* " in
*" --no-install "*) ;;
*) "$scripts/deps.sh" --python ;;
esac
exec "$scripts/python" "$scripts/testing/run_search.py" "$@"
