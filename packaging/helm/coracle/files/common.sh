# shellcheck shell=sh
# The first part of every script. CLUSTER is the name of the StatefulSet and of its headless Service.
set -eu
trap 'exit 143' TERM # process 1 ignores a signal that it does not handle

fail() {
    echo "$*" >&2
    exit 1
}

wait_because() {
    [ "$*" = "${last_reason:-}" ] || echo "waiting: $*"
    last_reason=$*
    sleep 1
}

# Sets $members to lines of "ORDINAL ID started|unstarted voter|learner". It needs a quorum, so the
# list is current. A stale DNS record can lead to another cluster, whose answer does not count.
list_members() {
    members=$(etcdctl member list --dial-timeout="${patience:-2s}" --command-timeout="${patience:-3s}" 2>/dev/shm/error) &&
        echo "$members" | grep -qF ".$CLUSTER.$NAMESPACE.svc:" || return 1
    members=$(echo "$members" | sed -En "s/true$/learner/; s/false$/voter/
        s|^(\w+), (\w+), [^,]*, $SCHEME://$CLUSTER-([0-9]+)\.$CLUSTER:2380,.* |\3 \1 \2 |p" | sort -rn)
}

# BusyBox's `timeout` leaves an orphan, which etcd as process 1 would never reap.
fetch_briefly() {
    wget -qO - -Y off "$1" 2>&1 &
    for _ in $(seq 15); do
        sleep 0.2
        kill -0 $! || return 0
    done
    kill $! || :
    wait
} 2>/dev/null

look_up() { nslookup "$1.$(grep -o "$NAMESPACE\.svc\.[^ ]*" /etc/resolv.conf | head -n 1)" 2>/dev/null; }
count_voters() { echo "$members" | grep -c ' started voter' || :; }
last_error() { tail -n 1 /dev/shm/error 2>/dev/null || :; }

# with_private_member DIR COMMAND...: runs a cluster of one that only this Pod can reach, and the
# command as its client. A new directory gets IDs that no cluster has had.
with_private_member() (
    export ETCDCTL_ENDPOINTS="$SCHEME://127.0.0.1:2379"
    ETCD_DATA_DIR=$1 ETCD_LISTEN_CLIENT_URLS=$ETCDCTL_ENDPOINTS ETCD_LISTEN_PEER_URLS=$SCHEME://127.0.0.1:2380 \
        ETCD_LISTEN_CLIENT_HTTP_URLS='' ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:2382 \
        ETCD_INITIAL_CLUSTER=$ETCD_NAME=$ETCD_INITIAL_ADVERTISE_PEER_URLS \
        ETCD_INITIAL_CLUSTER_TOKEN=$(cat /proc/sys/kernel/random/uuid) etcd &
    shift
    until wget -qO /dev/null -Y off http://127.0.0.1:2382/readyz/linearizable_read 2>/dev/null; do
        kill -0 $! 2>/dev/null || fail "etcd does not start with these settings"
        sleep 0.5
    done
    "$@"
    kill $!
    wait $! || :
)

add() { # user or role, its name, flags
    etcdctl "$1" get "$2" >/dev/null 2>&1 || etcdctl "$1" add "$2" ${3:+"$3"} || etcdctl "$1" get "$2"
}

# Nobody learns its replacement.
scramble_password() {
    echo "withdrawing the password of $1, which the values no longer name"
    etcdctl user passwd "$1" --interactive=false </proc/sys/kernel/random/uuid
}

enable_auth() {
    etcdctl auth status | grep -q 'Status: true' && return
    add role root
    if etcdctl user get root >/dev/null 2>&1; then
        : # a bad password must not leave the cluster open then
    elif [ -n "${ROOT_PASSWORD+set}" ]; then
        password=$(printf %s "$ROOT_PASSWORD")
        case ${password:?the password of root is empty} in
        *"$(printf '\r')"* | *"
"*) fail "the password of root holds a line break; remove that" ;;
        esac
        printf '%s\n' "$password" "$password" | add user root # every user can read arguments
    else
        add user root --no-password
    fi
    etcdctl user grant-role root root
    etcdctl auth enable
}
