# shellcheck shell=sh disable=SC2154
# The steps before and after a change. The Service UPDATED selects the Pods that have the new values.

# Certificates that this change brings do not exist yet.
try_settings() {
    if [ "$SCHEME" = http ] || [ -e /etc/etcd/tls/member.crt ]; then with_private_member /tmp/trial true; fi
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

prepare_change() {
    if ! { list_members || list_members || list_members; }; then
        cat /tmp/error
        [ "$(count_pods "$CLUSTER")" -le "$REPLICAS" ] || fail "cannot scale down without a quorum"
        echo "no quorum answers: this is a new cluster, or the change may be its repair"
        return
    fi
    remove_surplus_members
    # Kubernetes restarts the last Pod first, even if another one is down.
    if [ "$(count_voters)" -ge 3 ] && [ "$(count_pods "$UPDATED")" -lt "$(count_voters)" ]; then
        etcdctl member can-stop "$(echo "$members" | awk '/voter/ { print $2; exit }')" --wait-timeout=30s ||
            fail "a rolling restart would cost the quorum; if this change is the repair, set preflight=false"
    fi
}

await_quorum() {
    until list_members; do wait_because "no quorum answers. $(tail -n 1 /tmp/error)"; done
}

# A change that restarts no Pod succeeds while a member is down.
await_rollout() {
    until [ "$(count_pods "$UPDATED")" -ge "$REPLICAS" ]; do
        HAS_RUN=
        wait_because "not all Pods have the new values; see the log of the last Pod that is not ready"
    done
    until list_members && [ "$(count_voters)" = "$REPLICAS" ]; do wait_because "the cluster does not have $REPLICAS voters"; done
    until [ -n "${HAS_RUN:-}" ] || etcdctl endpoint health; do sleep 2; done
}
