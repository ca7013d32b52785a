#!/bin/sh
# Builds the manual as a site with search. A broken link or anchor fails the build.
#   scripts/site.sh                    into dist/site, for any web server
#   scripts/site.sh serve              serves it at http://127.0.0.1:8000, and follows edits
#   scripts/site.sh build -d FOLDER    the arguments are those of mkdocs
set -eu
cd "$(dirname "$0")/.."
[ -d .deps/mkdocs/material ] || scripts/deps.sh --site
[ $# -gt 0 ] || set -- build
PYTHONPATH=$PWD/.deps/mkdocs NO_MKDOCS_2_WARNING=1 exec "$(scripts/building/python.sh)" -m mkdocs "$@"
