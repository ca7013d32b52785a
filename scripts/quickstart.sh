#!/bin/sh
# Installs what building needs, builds, and starts a cluster of three members on
# this machine's loopback, with their data under quickstart.data.
#   scripts/quickstart.sh          build, start, try it out, leave it running
#   scripts/quickstart.sh --tls    the same with TLS and certificates on every connection
#   scripts/quickstart.sh stop     stop it; the data stays, a start goes on with it
#   scripts/quickstart.sh clean    stop it and remove the data
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"
data=$root/quickstart.data
etcd=$root/build/src/cmd/etcd
etcdctl=$root/build/src/cmd/etcdctl
etcdutl=$root/build/src/cmd/etcdutl
certs=$data/certs
scheme=http
# A cluster that was made with TLS keeps it: its members know each other by https URLs.
if [ "${1:-}" = --tls ] || [ "${2:-}" = --tls ] || [ -d "$certs" ]; then
    scheme=https
fi
start_deadline_s=60
stop_deadline_s=15

# name, client port, peer port
members="infra1:2379:2380 infra2:22379:22380 infra3:32379:32380"
endpoints=""
cluster=""
for member in $members; do
    name=${member%%:*}
    ports=${member#*:}
    endpoints="$endpoints${endpoints:+,}127.0.0.1:${ports%:*}"
    cluster="$cluster${cluster:+,}$name=$scheme://127.0.0.1:${ports#*:}"
done

# The process that the pid file names, if it is still the member that we started.
running() { # name
    pid=$(cat "$data/$1.pid" 2>/dev/null) || return 1
    [ -n "$pid" ] && [ -e "/proc/$pid/cmdline" ] || return 1
    { tr '\0' '\n' <"/proc/$pid/cmdline"; } 2>/dev/null | grep -qxF -e "--data-dir=$data/$1"
}

# Tries a command again until it succeeds; fails at the deadline.
wait_until() { # seconds, command...
    end=$(($(date +%s) + $1))
    shift
    until "$@" >/dev/null 2>&1; do
        [ "$(date +%s)" -lt "$end" ] || return 1
        sleep 0.1
    done
}

stopped() { # name
    ! running "$1"
}

# Also ends the wait where a member has ended: somebody else may hold its port
# and answer in its place.
healthy_or_gone() {
    for member in $members; do
        running "${member%%:*}" || return 0
    done
    "$etcdctl" --endpoints="$endpoints" endpoint health
}

stop() {
    for member in $members; do
        name=${member%%:*}
        if running "$name"; then
            kill "$pid"
        fi
    done
    for member in $members; do
        name=${member%%:*}
        if ! wait_until $stop_deadline_s stopped "$name"; then
            echo "quickstart: $name (pid $pid) is still there after $stop_deadline_s s" >&2
            exit 1
        fi
        rm -f "$data/$name.pid"
    done
}

log_end() { # name
    echo "--- $data/$1.log ends with"
    tail -5 "$data/$1.log" || true
}

# Only the last line counts, because the log also holds earlier starts.
why_it_exited() { # name
    error=$(sed -nE '$s/^\{"level":"fatal".*"error":"(([^"\\]|\\.)*)".*/\1/p' "$data/$1.log" |
        sed 's/\\\(["\\]\)/\1/g')
    if [ -n "$error" ]; then
        printf '%s: %s\nIts log: %s\n' "$1" "$error" "$data/$1.log"
    else
        log_end "$1"
    fi
}

# If a member has exited, the others' logs would only hide its reason.
give_up() { # message
    echo "quickstart: $1"
    all_run=true
    for member in $members; do
        if stopped "${member%%:*}"; then
            all_run=false
            why_it_exited "${member%%:*}"
        fi
    done
    if $all_run; then
        for member in $members; do
            log_end "${member%%:*}"
        done
    fi
    stop
    exit 1
} >&2

start() { # name, client port, peer port
    name=$1
    set -- --name="$1" --data-dir="$data/$1" \
        --listen-client-urls="$scheme://127.0.0.1:$2" \
        --advertise-client-urls="$scheme://127.0.0.1:$2" \
        --listen-peer-urls="$scheme://127.0.0.1:$3" \
        --initial-advertise-peer-urls="$scheme://127.0.0.1:$3" \
        --initial-cluster="$cluster" --initial-cluster-token=quickstart \
        --initial-cluster-state=new
    if [ $scheme = https ]; then
        set -- "$@" --cert-file="$certs/$name.crt" --key-file="$certs/$name.key" \
            --client-cert-auth --trusted-ca-file="$certs/ca.crt" --client-crl-file="$certs/ca.crl" \
            --peer-cert-file="$certs/$name-peer.crt" --peer-key-file="$certs/$name-peer.key" \
            --peer-client-cert-auth --peer-trusted-ca-file="$certs/peer-ca.crt" \
            --peer-crl-file="$certs/peer-ca.crl"
    fi
    setsid "$etcd" "$@" >>"$data/$name.log" 2>&1 </dev/null &
    echo $! >"$data/$name.pid"
}

# Prints a word so that a shell reads it back unchanged.
quoted() {
    case $1 in
    *[\'\"\$\`\\!]*) printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")" ;;
    *[!A-Za-z0-9_./-]*) printf '"%s"' "$1" ;;
    *) printf %s "$1" ;;
    esac
}

show() { # command as people type it
    echo
    echo "\$ etcdctl --endpoints=$endpoints $*"
    "$etcdctl" --endpoints="$endpoints" "$@"
}

case "${1:-start}" in
start | --tls) ;;
stop)
    stop
    echo "stopped; the data is in $data"
    exit
    ;;
clean)
    stop
    for member in $members; do
        rm -rf "${data:?}/${member%%:*}" "$data/${member%%:*}.log"
    done
    rm -rf "$certs"
    echo "stopped, and the data is removed"
    [ ! -d "$data" ] || rmdir "$data" 2>/dev/null || echo "$data is kept: it holds other files too"
    exit
    ;;
*)
    echo "usage: scripts/quickstart.sh [start | --tls | stop | clean]" >&2
    exit 2
    ;;
esac

for member in $members; do
    if running "${member%%:*}"; then
        echo "quickstart: ${member%%:*} is running already; scripts/quickstart.sh stop ends it" >&2
        exit 1
    fi
done

if [ $scheme = https ] && [ -d "$data/infra1" ] && [ ! -d "$certs" ]; then
    echo "quickstart: $data holds a cluster without TLS; scripts/quickstart.sh clean removes it" >&2
    exit 1
fi

echo "--- what is needed"
scripts/deps.sh
echo "--- build"
scripts/build.sh build src/cmd/etcd src/cmd/etcdctl src/cmd/etcdutl src/cmd/etcd-backup
echo "--- start of three members"
mkdir -p "$data"
unset ETCDCTL_API ETCDCTL_ENDPOINTS ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY
tls_advice=""
if [ $scheme = https ]; then
    "$etcdutl" cert create "$certs" infra1=127.0.0.1 infra2=127.0.0.1 infra3=127.0.0.1 --clients root
    export ETCDCTL_CACERT="$certs/ca.crt" ETCDCTL_CERT="$certs/root.crt" ETCDCTL_KEY="$certs/root.key"
    tls_advice="
    export ETCDCTL_CACERT=$(quoted "$ETCDCTL_CACERT")
    export ETCDCTL_CERT=$(quoted "$ETCDCTL_CERT")
    export ETCDCTL_KEY=$(quoted "$ETCDCTL_KEY")"
fi
for member in $members; do
    name=${member%%:*}
    ports=${member#*:}
    start "$name" "${ports%:*}" "${ports#*:}"
done
wait_until $start_deadline_s healthy_or_gone ||
    give_up "the cluster is not healthy after $start_deadline_s s"
for member in $members; do
    running "${member%%:*}" || give_up "${member%%:*} ended during its start"
done

show put greeting hello || give_up "put failed"
show get greeting || give_up "get failed"
show endpoint health || give_up "endpoint health failed"
show member list -w table || give_up "member list failed"

# A shell reads an alias twice: at its definition, and at each use.
cat <<END

Three members are running. To use them:
    alias etcdctl=$(quoted "$(quoted "$etcdctl")")
    export ETCDCTL_ENDPOINTS=$endpoints$tls_advice
    etcdctl put key value
Their logs and data: $data
To stop them: scripts/quickstart.sh stop      and to remove the data: scripts/quickstart.sh clean
END
