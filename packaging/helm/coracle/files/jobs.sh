# shellcheck shell=sh disable=SC2154
# The steps before and after a change. The Service UPDATED selects the Pods that have the new values.
[ -z "$RESTORE_ID" ] || HAS_RUN=${RESTORE_IS_DONE:-} # a restored cluster is a new one

# Certificates that this change brings do not exist yet.
try_settings() {
    if [ "$SCHEME" = http ] || [ -e /etc/etcd/tls/member.crt ]; then
        with_private_member /tmp/trial etcdctl get health --dial-timeout=30s --command-timeout=30s
    fi
}

# The members themselves refuse a removal that would cost the quorum.
remove_surplus_members() {
    for _ in $(seq 30); do
        if list_members; then
            surplus=$(echo "$members" | awk "\$1 >= $REPLICAS { print \$2 }")
            [ -n "$surplus" ] || return 0
            for id in $surplus; do
                etcdctl endpoint health || break
                etcdctl member remove "$id" || :
            done
        fi
        sleep 2
    done
    fail "cannot scale down: the members that stay must be healthy"
}

addresses_of() { look_up "$1" | sed -n '/^Name:/,$ s/^Address: //p'; }

is_updated() {
    address=$(addresses_of "$CLUSTER-$1.$CLUSTER")
    addresses_of "$UPDATED" | grep -qxF "${address:-none}"
}

# `endpoint health` would fail during the alarm NOSPACE, for which this change may raise the quota.
serves() { ETCDCTL_ENDPOINTS=$SCHEME://$CLUSTER-$1.$CLUSTER:2379 etcdctl get health >/dev/null 2>&1; }

# One member with too low a quota is ready, and raises the alarm NOSPACE for all.
check_quota() {
    largest() { grep -o "\"$1\":[0-9]*" /tmp/status | cut -d : -f 2 | sort -n | tail -n 1; }
    etcdctl endpoint status -w json >/tmp/status 2>/dev/null || :
    quota=$((${ETCD_QUOTA_BACKEND_BYTES:-0})) used=$(largest dbSizeInUse)
    [ "$quota" != 0 ] || quota=$((2 << 30))
    [ "$quota" -lt 0 ] || [ "$quota" -gt "${used:-0}" ] || [ "$quota" = "$(largest dbSizeQuota)" ] ||
        fail "ETCD_QUOTA_BACKEND_BYTES would be $quota, but $used bytes are in use"
}

series_of() { echo "$1" | awk -F . '{ print $1 * 1000 + $2 }'; }

# As `etcd doctor --preflight` does. It stops no restore, no lone member, and no image on the way to that release.
check_upgrade_path() {
    oldest_peer=$1
    [ -z "$RESTORE_ID" ] || [ -n "$HAS_RUN" ] || return 0
    [ "$(echo "$members" | wc -l)" -gt 1 ] || return 0
    image=$(etcd --version | sed -n 's/^Coracle Version: //p')
    [ "$image" != "${image%+*}" ] || [ "$(series_of "$image")" -gt "$(series_of "$oldest_peer")" ] || return 0
    for ordinal in $(echo "$members" | cut -d ' ' -f 1); do
        runs=$(fetch_briefly "http://$CLUSTER-$ordinal.$CLUSTER:2381/metrics" | sed -n 's/^coracle_build_info{version="\(.*\)".*/\1/p')
        [ "$(series_of "${runs:-$oldest_peer}")" -ge "$(series_of "$oldest_peer")" ] ||
            fail "$CLUSTER-$ordinal runs $runs: upgrade to $oldest_peer first (docs/operating/upgrade.md), or set preflight=false"
    done
}

# Before 1.37, Kubernetes restarts the last outdated Pod first, even if another one is down. Since then, it restarts
# all Pods together that have not been ready for minReadySeconds, as after an install or an outage.
check_restart() {
    [ "$(count_voters)" -ge 3 ] || return 0
    for pause in 15 0 0 0; do
        next=$(echo "$members" | grep voter | while read -r ordinal id _; do is_updated "$ordinal" || echo "$id"; done | head -n 1)
        [ -n "$next" ] && sleep "$pause" && ! etcdctl member can-stop "$next" --wait-timeout=10s || return 0
    done
    fail "a rolling restart would cost the quorum; if this change is the repair, set rollout=false and delete the sick Pod"
}

# TODAYS_MEMBERS is from before the change. A restore is no exception, because the volumes that it
# leaves out could bring the old cluster back.
exit_without_quorum() {
    # On a busy node, a slow answer must not skip the checks.
    list_members || list_members || { [ -n "$(addresses_of "$CLUSTER")" ] && patience=30s list_members; } || {
        last_error
        [ "$(echo "${TODAYS_MEMBERS:-}" | tr , ' ' | wc -w)" -le "$REPLICAS" ] ||
            fail "cannot scale down without a quorum"
        echo "no quorum answers: this is a new cluster, or the change may be its repair"
        exit 0
    }
}

await_quorum() {
    until list_members; do wait_because "no quorum answers. $(last_error)"; done
}

# A rollback to a canary repairs no other Pod, and must not report that it has.
await_canary() {
    last=$((REPLICAS - 1))
    until is_updated "$last" && serves "$last"; do wait_because "$CLUSTER-$last does not serve with the new values"; done
    for ordinal in $(seq 0 "$last"); do
        until serves "$ordinal"; do wait_because "$CLUSTER-$ordinal is down, and a canary changes only $CLUSTER-$last"; done
    done
}

# A member that has not served for a minute was down before. If a bad value has stopped it, the
# rollout never reaches the first Pod.
await_rollout() {
    until list_members && [ "$(count_voters)" = "$REPLICAS" ]; do wait_because "the cluster does not have $REPLICAS voters"; done
    for ordinal in $(seq 0 $((REPLICAS - 1))); do
        deadline=${HAS_RUN:+$(($(date +%s) + 60))}
        until is_updated "$ordinal" && serves "$ordinal"; do
            ! serves "$ordinal" || deadline=
            [ -z "$deadline" ] || [ "$(date +%s)" -lt "$deadline" ] || { echo "$CLUSTER-$ordinal is down" && break; }
            wait_because "$CLUSTER-$ordinal does not serve with the new values; see the log of the last Pod that is not ready"
        done
    done
    await_quorum
}
