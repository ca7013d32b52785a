# shellcheck shell=sh disable=SC2154
# The steps before and after a change. The Service UPDATED selects the Pods that have the new values.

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

# A Pod without an address does not count.
needs_rollout() {
    count=$(count_pods "$UPDATED")
    [ "$count" = 0 ] || [ "$count" -lt "$(count_pods "$CLUSTER")" ]
}

# One member with too low a quota is ready, and raises the alarm NOSPACE for all.
check_quota() {
    largest() { grep -o "\"$1\":[0-9]*" /tmp/status | cut -d : -f 2 | sort -n | tail -n 1; }
    etcdctl endpoint status -w json >/tmp/status 2>/dev/null || :
    quota=$((${ETCD_QUOTA_BACKEND_BYTES:-0})) used=$(largest dbSizeInUse)
    [ "$quota" != 0 ] || quota=$((2 << 30))
    [ "$quota" -lt 0 ] || [ "$quota" -gt "${used:-0}" ] || [ "$quota" = "$(largest dbSizeQuota)" ] ||
        fail "ETCD_QUOTA_BACKEND_BYTES would be $quota, but $used bytes are in use"
}

# Kubernetes restarts the last Pod first, even if another one is down.
check_restart() {
    if [ "$(count_voters)" -ge 3 ] && needs_rollout; then
        etcdctl member can-stop "$(echo "$members" | awk '/voter/ { print $2; exit }')" --wait-timeout=30s ||
            fail "a rolling restart would cost the quorum; if this change is the repair, set preflight=false"
    fi
}

# TODAYS_MEMBERS is from before the change. A restore is no exception, because the volumes that it
# leaves out could bring the old cluster back.
exit_without_quorum() {
    list_members || list_members || list_members || {
        cat /tmp/error
        [ "$(echo "${TODAYS_MEMBERS:-}" | tr , ' ' | wc -w)" -le "$REPLICAS" ] ||
            fail "cannot scale down without a quorum"
        echo "no quorum answers: this is a new cluster, or the change may be its repair"
        exit 0
    }
}

await_quorum() {
    until list_members; do wait_because "no quorum answers. $(tail -n 1 /tmp/error)"; done
}

# A change that restarts no Pod succeeds while a member is down, except the last: a bad value stops there.
await_rollout() {
    endpoints=${ETCDCTL_ENDPOINTS##*,}
    if [ -z "${HAS_RUN:-}" ] || needs_rollout; then
        endpoints=$(echo "$ETCDCTL_ENDPOINTS" | tr , ' ')
        until [ "$(count_pods "$UPDATED")" -ge "$REPLICAS" ]; do
            wait_because "not all Pods have the new values; see the log of the last Pod that is not ready"
        done
    fi
    until list_members && [ "$(count_voters)" = "$REPLICAS" ]; do wait_because "the cluster does not have $REPLICAS voters"; done
    # `endpoint health` would fail during the alarm NOSPACE, for which this change may raise the quota.
    for endpoint in $endpoints; do
        until ETCDCTL_ENDPOINTS=$endpoint etcdctl get health >/dev/null 2>&1; do wait_because "$endpoint does not serve"; done
    done
}
