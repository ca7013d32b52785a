#!/bin/sh
# Runs shellcheck over the scripts that are named, or over all except those in shell-exempt.txt.
set -eu
cd "$(dirname "$0")/../.."
[ $# = 0 ] || exec shellcheck --external-sources --format=gcc "$@"
# tests/gates holds samples that are bad on purpose.
{
    find scripts packaging tests bench examples -name '*.sh'
    grep -rlIE --exclude='*.py' '^#!.*[/ ](ba|da)?sh\b' .ci scripts packaging tests bench examples
} | sort -u | grep -v '^tests/gates/' | grep -vxFf scripts/gates/shell-exempt.txt |
    xargs scripts/gates/shell.sh
