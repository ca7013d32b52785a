# shellcheck shell=sh disable=SC2034,SC2154
# A member's start, which may be killed at any point. One Pod creates the cluster, empty or from a
# backup, and all others join as learners. packaging/helm/README.md has the rules and reasons.
ordinal=${ETCD_NAME##*-} creator=${RESTORE_MEMBER:-0}
# They come from the ConfigMap, which a hook before Argo CD's first sync lacks.
: "${PEERS:=$ETCD_INITIAL_ADVERTISE_PEER_URLS}" "${REPLICAS:=9}" "${AUTH:=}" "${BOOTSTRAP:=}"
ETCDCTL_ENDPOINTS=$(echo "$PEERS" | sed s/:2380/:2379/g)
cd "${ETCD_DATA_DIR%/*}" || exit
[ -z "${HOOKS_ARE_IGNORED:-}" ] || unset HAS_RUN RESTORE_IS_DONE LAST_RESTORE

is_unreadable() { { stat data/member >/dev/null; } 2>&1 | grep -qv 'No such file'; }
has_data() { [ -d data/member ] || is_unreadable; }
move() { identity= && mv -T "$1" "$2" && sync .; }
pending_restore() { [ -n "${RESTORE_IS_DONE:-}" ] || [ -e "restored-$RESTORE_ID" ] || echo "$RESTORE_ID"; }
missed_restore() { [ -e "restored-${LAST_RESTORE:-}" ] || echo "${LAST_RESTORE:-}"; }
wanted_replicas() { cat /etc/etcd/target/REPLICAS 2>/dev/null || echo "$REPLICAS"; }
staged_restore() { find . -maxdepth 1 -name 'staged-*' | cut -d - -f 2-; }

# After a rollback, Kubernetes replaces this Pod only if the cluster comes back.
restore_is_withdrawn() { [ -n "$RESTORE_ID" ] && ! grep -sqx "$RESTORE_ID" /etc/etcd/target/RESTORE_ID; }
! restore_is_withdrawn || RESTORE_ID=

# Says that the next data on this volume is not from before these restores.
mark_restored() {
    for id in "$@" $RESTORE_ID ${LAST_RESTORE:-}; do
        [ -e "restored-$id" ] || { touch "restored-$id" && sync .; }
    done
}

# True if this volume is known not to hold the release's cluster. That must outlast an outage of the cluster.
is_stray() { has_data && [ "$REPLICAS" != 1 ] && { [ -e data/stray ] || [ -n "$(missed_restore)" ]; }; }

# The mark moves with the folder, so restore.undo finds it however far this restore gets. A full disk must not stop that.
mark_replaced() {
    [ -z "$(pending_restore)" ] || ! has_data || is_stray || [ -e "data/replaced-by-$RESTORE_ID" ] ||
        { touch "data/replaced-by-$RESTORE_ID" && sync data; } || :
}

stay_out() {
    if [ -n "$(missed_restore)" ]; then
        wait_because "this volume may be older than the last restore, so it waits for the restored cluster." \
            "If that is lost, restore again, for example with restore.member=$ETCD_NAME."
    else
        mark_stray
        wait_because "this volume ($identity) holds another cluster than other Pods have served, or an old copy." \
            "To join them and keep this data: kubectl -n $NAMESPACE exec $ETCD_NAME -c etcd --" \
            "sh -c 'ls $PWD/data/stray && mv -T $PWD/data $PWD/kept-$member-$(own index)' ;" \
            "to give this data to all Pods instead, restore with restore.member=$ETCD_NAME."
    fi
}

# Until etcd takes the port, this answers the liveness probe and ask_others.
announce() {
    state=EMPTY
    ! has_data || state=$(pending_restore)
    ! is_stray || : "${state:=STRAY}"
    [ -z "$(staged_restore)" ] || state=STAGED-$(staged_restore)
    mkdir -p /dev/shm/www
    echo "$NAMESPACE/$ETCD_NAME/$state" >/dev/shm/www/livez
    : >/dev/shm/www/identity
    echo "${offer:-}" >/dev/shm/www/folders
    [ -z "${httpd:-}" ] || return 0
    httpd -f -p 2381 -h /dev/shm/www &
    httpd=$!
}

# Prints lines of "POD STATE". A Pod that is silent has no state, and may have data.
ask_others() {
    fetch_from_others livez | sed -E "s|^(\S+) $NAMESPACE/\1/|\1 |; t; s/ ok$/ RUNS/; t; s/ .*/ /"
}

all_others_say() {
    other=$(ask_others | sort | grep -Evm 1 " ($1)$") || return 0
    wait_because "no quorum answers, and ${other% *} may have data; it must say otherwise on port 2381"
    return 1
}

# Sets $successor to a staged restore for which this Pod must give up its data. Once half of the Pods
# have none, the old cluster cannot come back, so even a withdrawn restore goes on.
must_make_way() {
    others=$(ask_others | sort)
    successor=$(echo "$others" | sed -n '/ STAGED-/ { s/.* STAGED-//p; q; }')
    [ -n "$successor" ] || return 1
    [ "$successor" = "$(pending_restore)" ] || [ $((2 * $(echo "$others" | grep -Ec ' (EMPTY|STAGED)'))) -ge "$REPLICAS" ]
}

# All that a new cluster needs before any data is given up. restore.check runs it too.
stage_cluster() {
    mkdir staging
    [ -z "$RESTORE_ID" ] || restore_into_staging
    with_private_member staging/data set_up_staged "$@"
}

set_up_staged() {
    [ "$AUTH" != true ] || enable_auth
    [ "$REPLICAS" = 1 ] || etcdctl user list --command-timeout=30s >/dev/null ||
        fail "no Pod could join, because the chart cannot log in as root: set auth.enabled, and the backup's password of root"
    for user in ${WITHDRAWN:-}; do # here, because no Job follows a restore that finishes after a rollback
        ! etcdctl user get "$user" --command-timeout=30s >/dev/null 2>&1 || scramble_password "$user"
    done
    "$@"
}

create_cluster() {
    echo "creating the cluster"
    stage_cluster true
    if [ -z "$RESTORE_ID" ]; then
        move staging/data data
    else
        until all_others_say "EMPTY|$RESTORE_ID"; do ! restore_is_withdrawn || exit 0; done
        move staging/data "staged-$RESTORE_ID"
        [ ! -e data ] || move data "before-$RESTORE_ID"
    fi
    rm -rf staging
}

# A staged restore becomes the cluster, unless the old cluster or another restore comes first.
settle_staged() {
    if has_data || pending_restore | grep -Eqvx "($1)?" || list_members; then
        has_data || [ ! -e "before-$1" ] || move "before-$1" data
        move "staged-$1" staging
        rm -rf staging
    elif all_others_say EMPTY; then
        mark_restored "$1"
        move "staged-$1" data
    fi
}

# A scale-down removes members while their Pods still run. The variable is current when the
# container starts, and the file follows later changes with a delay.
stay_out_if_surplus() {
    is_wanted() { [ "$ordinal" -lt "$(wanted_replicas)" ]; }
    [ "$ordinal" -lt "${TARGET_REPLICAS:-$REPLICAS}" ] && is_wanted && return
    announce
    until wait_because "the ConfigMap $CLUSTER-target asks for fewer members" && is_wanted; do :; done
    fail "restarting to read the number of members again"
}

leave_removed_member() {
    stay_out_if_surplus
    echo "the cluster has removed this member; its data moves to $PWD/removed"
    rm -rf removed
    move data removed
}

join_cluster() {
    if [ -z "$listed" ]; then
        [ -n "${is_replacing:-}" ] || stay_out_if_surplus
        etcdctl member add "$ETCD_NAME" --learner --peer-urls="$ETCD_INITIAL_ADVERTISE_PEER_URLS" >/dev/null 2>/dev/shm/error ||
            wait_because "members join one at a time. $(last_error)"
    elif [ "${listed#* }" = "unstarted learner" ] || [ "${ETCD_AUTO_REPAIR:-}" != all ]; then
        may_run=yes
    else
        is_replacing=yes
        etcdctl member remove "${listed%% *}" || wait_because "the lost member cannot be removed yet"
    fi
}

another_cluster_serves() { [ -n "$member" ] && compare_identities "$@" && is_outnumbered; }

step_with_quorum() {
    listed=$(echo "$members" | sed -n "s/^$ordinal //p")
    if ! has_data; then
        join_cluster
    elif [ -n "$(pending_restore)" ] && [ -n "$listed" ]; then
        wait_because "a restore needs all members stopped; delete the StatefulSet, or take restore.id out"
    elif [ -n "$(pending_restore)" ]; then
        stay_out_if_surplus
        move data "before-$RESTORE_ID"
    elif is_unreadable; then
        wait_because "cannot read $PWD/data: correct its owner and mode, or replace the volume"
    elif another_cluster_serves or_client_ports; then
        # The operator has given this data up already.
        if [ -n "$(missed_restore)" ] && [ ! -e "before-$LAST_RESTORE" ]; then move data "before-$LAST_RESTORE"; else stay_out; fi
    elif is_stray_for_good; then
        stay_out
    elif [ -z "$member" ]; then
        if [ -n "$listed" ]; then may_run=yes; else leave_removed_member; fi
    elif [ "${listed%% *}" = "$member" ] && ! is_outgrown; then
        may_run=yes
    elif [ -e data/stray ]; then
        stay_out
    elif [ "$theirs" != 0 ] || [ "$ours" = 0 ]; then
        wait_because "the Pods that serve must say on port 2381 that they are one cluster"
    elif [ "${listed%% *}" = "$member" ]; then
        stay_out
    else
        leave_removed_member
    fi
}

step_without_quorum() {
    mark_replaced
    if has_data && must_make_way; then
        move data "before-$successor"
        mark_restored "$successor"
    elif [ -n "$(pending_restore)" ] && [ -n "${RESTORE_UNDO:-}" ] && ! choose_origin; then
        wait_because "$choice"
    elif [ -n "$(pending_restore)" ] && [ "$ordinal" = "$creator" ]; then
        ! all_others_say "EMPTY|$RESTORE_ID" || create_cluster
    elif [ -n "$(pending_restore)" ]; then
        wait_because "no quorum answers, and $CLUSTER-$creator has not restored the data yet"
    elif is_stray || another_cluster_serves; then # whose root may have another password
        stay_out
    elif must_yield; then
        wait_because "this volume has $voters of $REPLICAS voters, so a cluster on the other volumes may start first"
    elif has_data; then
        may_run=yes # the quorum may be waiting for this member
    elif [ "$ordinal/$BOOTSTRAP/$RESTORE_ID${HAS_RUN:-}" = 0/true/ ]; then
        ! all_others_say EMPTY || create_cluster
    else
        wait_because "no quorum answers on port 2379; if most volumes are lost, restore." \
            "${HAS_RUN:+To begin empty instead, delete the ConfigMap $CLUSTER-bootstrapped, the Pods and all claims data-$CLUSTER-*.} $(last_error)"
    fi
}

# Returns when etcd has data, or is a new learner.
prepare() {
    rm -rf staging
    until [ -n "${may_run:-}" ]; do
        ! restore_is_withdrawn || exit 0
        read_identity
        if [ -n "$(staged_restore)" ]; then
            settle_staged "$(staged_restore)"
        elif [ "$ordinal/$REPLICAS" != 0/1 ] && list_members; then
            step_with_quorum
        else
            step_without_quorum
        fi
        [ -n "${may_run:-}" ] || announce # an ordinary start must not pass the startup probe before etcd does
    done
    [ ! -e data/stray ] || rm data/stray
    mark_restored
}

# With authentication on, a learner without a peer certificate may not promote itself.
assist_until_voter() {
    until sleep 5 && list_members && echo "$members" | grep -q "^$ordinal .* voter"; do
        [ "$SCHEME/$AUTH" != http/true ] || etcdctl member promote "$ETCD_NAME" 2>/dev/null || :
        ! must_make_way || kill $$
    done
}

run_member() {
    prepare
    [ -z "${httpd:-}" ] || { kill "$httpd" && wait "$httpd"; } 2>/dev/null || :
    assist_until_voter &
    stop_if_outnumbered &
    ETCD_JOIN=$PEERS exec etcd
}
