#!/bin/sh
# Runs ESLint over the files that are named, or over all JavaScript. Exit status 77: ESLint cannot be had.
set -eu
cd "$(dirname "$0")/../.."
NODE_PATH=$(scripts/python scripts/gates/tool.py eslint)
export NODE_PATH
# shellcheck disable=SC2046 # our paths have no blanks
[ $# -gt 0 ] || set -- $(find bench docs examples packaging scripts src tests -regex '.*\.[cm]?js' ! -path 'tests/gates/*')
exec "$NODE_PATH/.bin/eslint" --config scripts/gates/eslint.config.cjs --max-warnings 0 "$@"
