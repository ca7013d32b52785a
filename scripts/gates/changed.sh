#!/bin/sh
# Prints the files that count as changed, for the gates that are too slow for the whole tree.
#   --uncommitted  only what differs from HEAD, and new files
#   --added        only files that are new
# Otherwise the base is CORACLE_BASE, if set; or the upstream branch, if HEAD is ahead of it; or,
# as in a fresh clone, the newest commit that is six hours older than HEAD.
# Outside a git repository every file counts as changed, and none as new.
set -eu
cd "$(dirname "$0")/../.."
if ! head=$(git rev-parse --verify --quiet HEAD 2>/dev/null); then
    [ "${1:-}" = --added ] || find src tests bench examples -type f
    exit
fi

base() {
    if [ -n "${CORACLE_BASE:-}" ]; then
        git merge-base HEAD "$CORACLE_BASE"
    elif upstream=$(git merge-base HEAD '@{upstream}' 2>/dev/null) && [ "$upstream" != "$head" ]; then
        echo "$upstream"
    else
        git rev-list -1 --before=$(($(git log -1 --format=%ct) - 6 * 3600)) HEAD | grep . ||
            git rev-list --max-parents=0 -1 HEAD
    fi
}

case ${1:-} in
--uncommitted) git diff --name-only --diff-filter=d HEAD ;;
--added) git diff --name-only --find-renames -l0 --diff-filter=A "$(base)" ;;
*) git diff --name-only --find-renames=100% --diff-filter=dr "$(base)" ;; # a moved file has not changed
esac
git ls-files --others --exclude-standard
