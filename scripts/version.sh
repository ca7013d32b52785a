#!/bin/sh
# Prints the version of these sources. The commit that changes the file VERSION is that release:
# 0.2.0. Twelve commits later it is 0.2.0+12.g1a2b3c4, which dpkg and rpm sort between 0.2.0 and
# 0.2.1. A shallow clone cannot count, and says 0 commits. Without git the file alone counts.
set -eu
cd "$(dirname "$0")/.."
release=$(cat VERSION)
if [ ! -e .git ] || ! head=$(git rev-parse --verify HEAD 2>/dev/null); then
    echo "$release"
    exit
fi
raised=$(git rev-list -1 HEAD -- VERSION)
# Where a clone is cut off, every file seems to have changed.
if [ -z "$raised" ] || ! git rev-parse --quiet --verify "$raised^" >/dev/null; then
    commits=0
elif [ "$raised" = "$head" ]; then
    echo "$release"
    exit
else
    commits=$(git rev-list --count "$raised..HEAD")
fi
printf '%s+%s.g%.7s\n' "$release" "$commits" "$head"
