# shellcheck shell=sh
# Follows member.sh in an init container, so that etcd's own container has no access to the backups.

restore_into_staging() {
    snapshot=staging/snapshot.db
    if [ -n "${RESTORE_MEMBER:-}${RESTORE_UNDO:-}" ]; then
        [ -n "${origin:-}" ] || has_data || fail "restore.member names a Pod without data"
        cp -a "${origin:-data}" staging/survivor
        ETCD_FORCE_NEW_CLUSTER=true ETCD_FORCE_NEW_CLUSTER_BUMP_AMOUNT=0 \
            with_private_member staging/survivor etcdctl snapshot save $snapshot
        rm -rf staging/survivor
        [ -z "${origin:-}" ] || [ -z "$RESTORE_BUMP" ] || RESTORE_BUMP=$((RESTORE_BUMP + $(revisions_beyond $snapshot)))
    elif [ -n "${RESTORE_UPLOAD:-}" ]; then
        until [ -e upload.db ]; do
            ! restore_is_withdrawn || exit 0
            wait_because "upload a snapshot, and then rename it to $PWD/upload.db"
        done
        # No later restore may find this upload, and a damaged one must make way for the next.
        mv upload.db $snapshot
    else
        case ${RESTORE_SNAPSHOT:-} in
        "") etcd-backup snapshot "$BACKUP_ARCHIVE" $snapshot --timeline="$RESTORE_TIMELINE" \
            ${RESTORE_REVISION:+"--rev=$RESTORE_REVISION"} ${RESTORE_TIME:+"--time=$RESTORE_TIME"} \
            ${RESTORE_OLD_USERS:+--old-users} ${RESTORE_NEW_USERS:+--new-users} ;;
        s3://*) etcd-backup download "$RESTORE_SNAPSHOT" $snapshot ;;
        *) snapshot=/snapshots/$RESTORE_SNAPSHOT ;;
        esac
    fi
    etcdutl snapshot restore "$snapshot" --data-dir staging/data --name "$ETCD_NAME" \
        --initial-cluster "$ETCD_NAME=$ETCD_INITIAL_ADVERTISE_PEER_URLS" \
        --initial-cluster-token "$(cat /proc/sys/kernel/random/uuid)" \
        --initial-advertise-peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" "--bump-revision=${RESTORE_BUMP:-0}" ${RESTORE_BUMP:+--mark-compacted}
}
