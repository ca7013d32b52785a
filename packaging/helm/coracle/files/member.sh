# shellcheck shell=sh disable=SC2154
# A member's start, which may be killed at any point. One Pod creates the cluster, empty or from a
# backup, and all others join as learners. docs/internals/helm-chart.md has the rules and reasons.
ordinal=${ETCD_NAME##*-}
# A rollback to chart 0.3.0 takes these variables away before it replaces this Pod.
: "${PEERS:=$ETCD_INITIAL_ADVERTISE_PEER_URLS}" "${REPLICAS:=9}" "${AUTH:=}" "${BOOTSTRAP:=}"
export ETCDCTL_ENDPOINTS
ETCDCTL_ENDPOINTS=$(echo "$PEERS" | sed s/:2380/:2379/g)
cd "${ETCD_DATA_DIR%/*}" || exit
[ -z "${HOOKS_ARE_IGNORED:-}" ] || unset HAS_RUN RESTORE_IS_DONE LAST_RESTORE

has_data() {
    [ -d data/member ]
}

pending_restore() {
    [ -n "${RESTORE_IS_DONE:-}" ] || [ -e "restored-$RESTORE_ID" ] || echo "$RESTORE_ID"
}

# Until etcd takes the port, this answers the liveness probe and all_others_wait.
announce_waiting() {
    mkdir -p /tmp/www
    state=$(pending_restore)
    has_data || state=${state:-EMPTY}
    echo "$NAMESPACE/$ETCD_NAME/$state" >/tmp/www/livez
    [ -z "${httpd:-}" ] || return 0
    httpd -f -p 2381 -h /tmp/www &
    httpd=$!
}

# A silent Pod may be the last one with the data.
all_others_wait() {
    for pod in $(seq 0 $((REPLICAS - 1)) | sed "/^$ordinal$/d; s/^/$CLUSTER-/"); do
        [ "$(timeout 3 wget -qO - -Y off "http://$pod.$CLUSTER:2381/livez" 2>/dev/null)" = "$NAMESPACE/$pod/${RESTORE_ID:-EMPTY}" ] ||
            return 1
    done
}

may_create_cluster() {
    [ "$ordinal" = "${RESTORE_MEMBER:-0}" ] || return 1
    [ -n "$(pending_restore)" ] || { [ -z "$RESTORE_ID${HAS_RUN:-}" ] && [ "$BOOTSTRAP" = true ]; }
}

create_cluster() {
    echo "creating the cluster"
    rm -rf staging
    mkdir staging
    [ -z "$RESTORE_ID" ] || restore_into_staging "$@"
    if [ "$AUTH" = true ]; then
        with_private_member staging/data enable_auth
    else
        with_private_member staging/data true
    fi
    touch "staging/complete-$RESTORE_ID"
    sync staging
}

set_data_aside() {
    if [ -n "$(pending_restore)" ]; then
        [ ! -e data ] || mv -T data "before-$RESTORE_ID"
        sync .
        touch "restored-$RESTORE_ID"
    elif has_data; then
        echo "the cluster has removed this member; its data moves to $PWD/removed"
        rm -rf removed
        mv data removed
        sync .
    fi
    [ -z "${LAST_RESTORE:-}" ] || touch "restored-$LAST_RESTORE" # the next data is newer than that
    sync .
}

install_staging() {
    if [ -e "staging/complete-$RESTORE_ID" ] && [ -d staging/data ]; then
        set_data_aside
        mv -T staging/data data
        sync .
    fi
    rm -rf staging
}

# A scale-down removes members while their Pods still run. The variable is current when the
# container starts, and the file follows later changes with a delay.
stay_out_if_surplus() {
    is_wanted() { [ "$ordinal" -lt "$(cat /etc/etcd/target/REPLICAS 2>/dev/null || echo "$REPLICAS")" ]; }
    [ "$ordinal" -lt "${TARGET_REPLICAS:-$REPLICAS}" ] && is_wanted && return
    until wait_because "the ConfigMap $CLUSTER-target asks for fewer members" && is_wanted; do :; done
    fail "restarting to read the number of members again"
}

# If no quorum answers, it may be waiting for this member. But volumes that had no Pod during
# a restore could bring the old cluster back beside the new one.
can_run_on_own_data() {
    has_data && [ -z "$(pending_restore)" ] || return 1
    [ "$ordinal/$REPLICAS" != 0/1 ] || return 0
    if list_members; then
        echo "$members" | grep -q "^$ordinal "
    else
        [ -z "${LAST_RESTORE:-}" ] || [ -e "restored-$LAST_RESTORE" ]
    fi
}

add_as_learner() {
    [ -n "${is_replacing:-}" ] || stay_out_if_surplus
    set_data_aside
    etcdctl member add "$ETCD_NAME" --learner --peer-urls="$ETCD_INITIAL_ADVERTISE_PEER_URLS" >/dev/null 2>/tmp/error ||
        wait_because "members join one at a time. $(tail -n 1 /tmp/error)"
}

# Returns when etcd has data, or is a new learner.
prepare() {
    install_staging
    until can_run_on_own_data; do
        announce_waiting
        if list_members; then
            own=$(echo "$members" | sed -n "s/^$ordinal //p")
            if [ -z "$own" ]; then
                add_as_learner
            elif has_data; then
                [ -n "$(pending_restore)" ] || return 0
                wait_because "a restore needs all members stopped; delete the StatefulSet, or take restore.id out"
            elif [ "${own#* }" = "unstarted learner" ] || [ "${ETCD_AUTO_REPAIR:-}" != all ]; then
                set_data_aside
                return
            else
                is_replacing=yes
                etcdctl member remove "${own%% *}" || wait_because "the lost member cannot be removed yet"
            fi
        elif has_data && [ -z "$(pending_restore)" ]; then
            wait_because "no quorum answers, and this volume may be older than the last restore"
        elif ! may_create_cluster; then
            wait_because "no quorum answers; if most volumes are lost, restore. $(tail -n 1 /tmp/error)"
        elif all_others_wait; then
            create_cluster "$@"
            install_staging
            return
        else
            wait_because "no quorum answers, and $pod may have data"
        fi
    done
}

# With authentication on, a learner without a peer certificate may not promote itself.
promote() {
    until list_members && echo "$members" | grep -q "^$ordinal .* voter"; do
        sleep 5
        etcdctl member promote "$ETCD_NAME" 2>/dev/null || :
    done
}

run_member() {
    prepare "$@"
    for id in $RESTORE_ID ${LAST_RESTORE:-}; do
        [ -e "restored-$id" ] || { touch "restored-$id" && sync .; }
    done
    [ -z "${httpd:-}" ] || { kill "$httpd" && wait "$httpd"; } 2>/dev/null || :
    if [ "$SCHEME/$AUTH" = http/true ]; then promote & fi
    ETCD_JOIN=$PEERS exec etcd
}
