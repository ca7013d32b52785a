#!/bin/sh
# Installs what is missing, builds, and runs one tier of tests (docs/internals/testing.md).
#
#   scripts/test.sh            the essential tests of every topic, under sanitizers
#   scripts/test.sh --full     all tests of CI: must pass before a change goes in
#   scripts/test.sh --release  the long tests: must pass before a minor release
#   scripts/test.sh --patch    those of them that a patch release needs; each --topic adds its own
#   scripts/test.sh --help     lists the other options
#
# Shows its progress, and ends with the line `N passed, N failed, N skipped`.
# Exit status: 0 nothing failed, 1 something failed, 2 wrong use.
set -eu
cd "$(dirname "$0")/.."
case " $* " in
*" --no-install "*) ;;
*) scripts/deps.sh --python ;;
esac
exec scripts/python scripts/testing/run_tier.py "$@"
