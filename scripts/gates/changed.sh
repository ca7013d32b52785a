#!/bin/sh
# Prints the files that count as changed, for the gates that are too slow for the whole tree.
#   --uncommitted  only what differs from HEAD, and new files
#   --added        only files that are new
# Otherwise the base is CORACLE_BASE, if set; or the upstream branch, if HEAD is ahead of it; or,
# as in a fresh clone, the newest commit that is six hours older than HEAD.
# Without a base every file counts as changed, so that no gate passes unread files. That happens
# outside git, in a short history, and after a first or forced push, whose CORACLE_BASE is unknown.
set -eu
cd "$(dirname "$0")/../.."
if ! head=$(git rev-parse --verify --quiet HEAD 2>/dev/null); then
    [ "${1:-}" = --added ] || find src tests bench examples packaging -type f
    exit
fi

usual_base() {
    if upstream=$(git merge-base HEAD '@{upstream}' 2>/dev/null) && [ "$upstream" != "$head" ]; then
        echo "$upstream"
    else
        git rev-list -1 --before=$(($(git log -1 --format=%ct) - 6 * 3600)) HEAD | grep .
    fi
}

base() {
    if [ -n "${CORACLE_BASE:-}" ]; then
        git merge-base HEAD "$CORACLE_BASE" 2>/dev/null
    else
        usual_base
    fi
}

case ${1:-} in
--uncommitted) git diff --name-only --diff-filter=d HEAD ;;
--added)
    # New files meet stricter rules, which old files would fail.
    since=$(base || usual_base || git rev-list --max-parents=0 -1 HEAD)
    git diff --name-only --find-renames -l0 --diff-filter=A "$since"
    ;;
*)
    if ! since=$(base); then
        echo "changed.sh: this history has no base${CORACLE_BASE:+ $CORACLE_BASE}; every file counts as changed" >&2
        since=$(git hash-object -t tree /dev/null)
    fi
    git diff --name-only --find-renames=100% --diff-filter=dr "$since" # a moved file has not changed
    ;;
esac
git ls-files --others --exclude-standard
