# shellcheck shell=sh disable=SC2034,SC2154
# restore.undo: which Pod and folder have the newest data of the cluster that a restore has replaced.
# An interrupted restore leaves that data under different names, so each Pod offers all of its folders.

data_folders() { for folder in data before-*; do [ ! -e "$folder" ] || echo "$folder"; done; }

# Prints "FOLDER,CLAIM,CLUSTER,HISTORY,TERM,ENTRY". The claim is 2 if the restore has marked the folder,
# and 1 if only its name says so, as after a restore by chart 0.6.1. A damaged log has no term.
describe_folder() (
    claim=0
    [ "$1" != "before-$RESTORE_UNDO" ] || claim=1
    [ ! -e "$1/replaced-by-$RESTORE_UNDO" ] || claim=2
    identity=$(etcdutl identity --data-dir "$1" 2>/dev/null) || :
    for name in $(env | grep -o '^ETCD_\w*'); do unset "$name"; done
    end=$(etcd doctor --preflight -w json --data-dir "$1" 2>/dev/null |
        sed -n 's/.*"values":{"term":\([0-9]*\),"index":\([0-9]*\).*/\1,\2/p')
    printf ' %s' "$1,$claim,$(own cluster),$(own history),$end"
)

# Reads a line of "POD SENDER FOLDER..." for each Pod. Prints the folders that may hold the replaced cluster,
# as `etcdutl newest` reads them, or else fails with the reason.
replaced_folders() {
    sort | awk -v space="$NAMESPACE" -v request="$RESTORE_ID/$RESTORE_UNDO" -v undo="$RESTORE_UNDO" '
        function refuse(reason) { print reason; exit 1 }
        function is_same() { return f[3] "" == cluster && (f[4] "" == history || f[4] == "0" || history == "0") }
        $2 != space "/" $1 "/" request { silent = $1; next }
        { for (i = 3; i <= NF; i++) { pod[++n] = $1; row[n] = $i } }
        END {
            if (silent) refuse(silent " must say on port 2381 which old data it has")
            for (i = 1; i <= n; i++) {
                split(row[i], f, ",")
                all = all " " pod[i] ":" f[1]
                if (f[2] + 0 > claim + 0) { claim = f[2] + 0; cluster = f[3] ""; history = f[4] "" }
            }
            if (!claim) refuse("no Pod has data that the restore " undo " has replaced. Correct restore.undo, or roll back. There is:" all)
            for (i = 1; i <= n; i++) {
                split(row[i], f, ",")
                if (f[2] + 0 == claim || is_same() || (f[2] + 0 && f[5] == ""))
                    print pod[i] ":" f[1], "cluster=" f[3], "history=" f[4], "term=" f[5], "entry=" f[6]
            }
        }'
}

# Reads the same. Prints "POD:FOLDER", or else fails with the reason.
newest_folder() (
    found=$(replaced_folders) || { echo "$found" && exit 1; }
    [ "$(echo "$found" | wc -l)" != 1 ] || { echo "${found%% *}" && exit; }
    newest=$(echo "$found" | etcdutl newest 2>&1) || { echo "${newest#Error: }; name a Pod: restore.undo=$RESTORE_UNDO@POD" && exit 1; }
    echo "$newest"
)

# Sets $creator and $origin. No log grows during a restore, so all Pods come to the same result.
choose_origin() {
    [ -z "${origin:-}" ] && [ "${RESTORE_MEMBER:-$ordinal}" = "$ordinal" ] || return 0
    : "${offer:=$NAMESPACE/$ETCD_NAME/$RESTORE_ID/$RESTORE_UNDO$(for each in $(data_folders); do describe_folder "$each"; done)}"
    announce
    choice=$({ echo "$ETCD_NAME $offer" && { [ -n "$RESTORE_MEMBER" ] || fetch_from_others folders; }; } | newest_folder) || return 1
    echo "the newest data from before the restore $RESTORE_UNDO: $choice"
    origin=${choice#*:} creator=${choice%%:*}
    creator=${creator##*-}
}

# Prints how far the other clusters on this volume have come beyond a snapshot. Their clients have seen those revisions.
revisions_beyond() {
    saved=$(etcdutl snapshot status "$1" -w json | sed 's/.*"revision":\([0-9]*\).*/\1/')
    highest=$saved
    for each in $(data_folders | grep -vx "$origin"); do
        revision=$(etcdutl snapshot salvage staging/other.db --data-dir "$each" -w json 2>/dev/null |
            sed -n 's/.*"revision":\([0-9]*\).*/\1/p')
        rm -f staging/other.db
        [ -n "$revision" ] || echo "cannot read the revision of $each; restart the clients that cache keys" >&2
        [ "${revision:-0}" -le "$highest" ] || highest=$revision
    done
    echo $((highest - saved))
}
