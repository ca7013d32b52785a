#!/bin/sh
# Prints the version of these sources. A commit that changes the file VERSION, and nothing else, is
# that release: 1.2.0. Twelve commits later it is 1.2.0+12.g1a2b3c4, which dpkg and rpm sort between
# 1.2.0 and 1.2.1. A shallow clone, and a copy without git, cannot count and say 0 commits.
# Once OLDEST_PEER is 1.2.0 too, the sources no longer run beside all that 1.2.0 does. They are on the
# way to 1.3.0, and so call themselves 1.2.99+12.g1a2b3c4, which all tools sort just before it.
# Uncommitted changes of tracked files add .dirty, which sorts between that commit and the next.
set -eu
cd "$(dirname "$0")/.."

after() { # release
    case $(cat OLDEST_PEER 2>/dev/null) in
    "${1%.*}".*) echo "${1%.*}.99" ;;
    *) echo "$1" ;;
    esac
}

release=$(cat VERSION)
if [ ! -e .git ] || ! head=$(git rev-parse --verify HEAD 2>/dev/null); then
    # scripts/release.sh writes the version into that file, and `git archive` the commit's subject.
    case $(cat .archive-version 2>/dev/null) in
    "$release" | "$(after "$release")"+*) cat .archive-version ;;
    "Release $release") echo "$release" ;;
    *) echo "$(after "$release")+0" ;;
    esac
    exit
fi
# Without the option git rewrites its index, and a commit during a build could find it locked.
changes=$(git --no-optional-locks status --porcelain --untracked-files=no)
# An uncommitted VERSION must not outrank the release that it announces.
release=$(git show HEAD:VERSION 2>/dev/null || cat VERSION)
raised=$(git rev-list -1 HEAD -- VERSION)
# Where a clone is cut off, every file seems to have changed.
if [ -z "$raised" ] || ! git rev-parse --quiet --verify "$raised^" >/dev/null; then
    commits=0
elif [ -z "$changes" ] && [ "$raised" = "$head" ] && [ "$(git diff-tree -r --name-only HEAD^ HEAD)" = VERSION ]; then
    echo "$release"
    exit
else
    commits=$(git rev-list --count "$raised..HEAD")
fi
printf '%s+%s.g%.7s%s\n' "$(after "$release")" "$commits" "$head" "${changes:+.dirty}"
