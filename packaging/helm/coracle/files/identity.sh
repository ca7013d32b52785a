# shellcheck shell=sh disable=SC2034,SC2154
# Which cluster this volume holds, and which ones the Pods serve. It precedes member.sh.

other_pods() { seq 0 $((REPLICAS - 1)) | sed "/^$ordinal$/d; s/^/$CLUSTER-/"; }

# Prints lines of "POD ANSWER" for a page of each other Pod.
fetch_from_others() (
    for pod in $(other_pods); do
        echo "$pod $(fetch_briefly "http://$pod.$CLUSTER:2381/$1")" &
    done
    wait
)

# An empty volume has no identity. Nor has a damaged log, which is etcd's to repair.
read_identity() {
    has_data || identity=
    ! has_data || : "${identity:=$(etcdutl identity --data-dir data 2>/dev/null || echo unknown)}"
    member=$(own member) voters=$(own voters)
}
own() { echo " $identity" | sed -n "s/.* $1=\(\w*\).*/\1/p"; }

# Prints a Pod's page /identity as far as its client port tells it, which is without the history ID.
# The list of members proves that the Pod is of this release and has caught up with a quorum.
identity_from_client_port() (
    export ETCDCTL_ENDPOINTS="$SCHEME://$1.$CLUSTER:2379"
    list_members && status=$(etcdctl endpoint status -w fields 2>/dev/null) || exit 0
    field() { echo "$status" | sed -n "s/^\"$1\" : //p"; }
    fetch_briefly "http://$1.$CLUSTER:2381/identity" | grep -E "$ANSWER" || # it may only have been slow
        printf 'cluster=%x history=0 index=%s url=%s\n' "$(field ClusterID)" "$(field RaftIndex)" "//$1.$CLUSTER.$NAMESPACE.svc:"
)
ANSWER='cluster=|HTTP/'

# With an argument, it asks the client ports if no Pod answers on port 2381, which a NetworkPolicy may close.
fetch_identities() (
    pages=$(fetch_from_others identity)
    if [ $# = 0 ] || echo "$pages" | grep -Eq "$ANSWER"; then echo "$pages" && exit; fi
    for pod in $(other_pods); do printf '%s %s\n' "$pod" "$(identity_from_client_port "$pod")" & done
    wait
)

# Counts the other Pods that have a quorum: $ours in this volume's cluster, and $theirs in another one.
# That includes those $behind, which have our IDs and lack our committed entries.
# A stale DNS record can lead to another release, whose answer does not count.
# shellcheck disable=SC2120
compare_identities() {
    # shellcheck disable=SC2046
    set -- $(fetch_identities "$@" | awk -F '[ =]' -v own="$identity" -v domain=".$CLUSTER.$NAMESPACE.svc:" '
        function parse(text, into,   words, i) { for (i = split(text, words); i > 1; i -= 2) into[words[i - 1]] = words[i] "" }
        function differs(id) { return its[id] != mine[id] && its[id] != "0" && mine[id] != "0" }
        BEGIN { parse(own, mine) }
        index($0, "//" $1 domain) {
            parse($0, its)
            if (differs("cluster") || differs("history")) theirs++
            else if (its["index"] + 0 < mine["index"] + 0) behind++
            else ours++
        }
        END { print ours + 0, theirs + behind, behind + 0 }')
    ours=$1 theirs=$2 behind=$3
}

is_outnumbered() { [ "$theirs" -gt 0 ] && [ "$theirs" -ge "$ours" ]; }

# A cluster that lacks our entries reaches our index in the end, and then nothing tells it from ours.
# So that mark stays, and it has a size. An empty mark, as chart 0.6 makes too, ends when our own cluster serves.
# Neither needs a block of a full disk.
is_stray_for_good() { [ -s data/stray ]; }
mark_stray() {
    if [ "${behind:-0}" != 0 ] && ! is_stray_for_good; then
        truncate -s 1 data/stray && sync data/stray data
    elif [ ! -e data/stray ]; then
        touch data/stray && sync data/stray data
    fi
}

# True if a quorum of this volume's voters and a majority of so many Pods need have no Pod in common.
fits_beside_majority_of() { [ "${voters:-0}" != 0 ] && [ $((voters / 2 + 1 + $1 / 2 + 1)) -le "$1" ]; }

# True for a copy from before a scale-up, if it could elect a leader among the Pods that do not serve.
is_outgrown() { fits_beside_majority_of "$(count_voters)" && [ $(($(count_voters) - ours)) -gt $((voters / 2)) ]; }

# A volume with too few voters lets a larger cluster start first, counted from the last start of an etcd.
# It cannot wait for ever, because the new Pods of a scale-up may never get a node.
must_yield() {
    fits_beside_majority_of "$REPLICAS" && [ "$(echo "$others" | grep -Ecv ' (EMPTY|STRAY)$')" -ge "$voters" ] || return 1
    now=$(cut -d . -f 1 /proc/uptime) running=$(echo "$others" | grep -c ' RUNS$')
    [ "$running" -le "${most_running:--1}" ] || most_running=$running turn=$((now + 10 * (REPLICAS - voters + 1) + 5 * ordinal))
    [ "$now" -lt "$turn" ] || [ "$ours" != 0 ]
}

# Runs beside etcd, because a Pod that was silent at the start may hold another cluster. Once all Pods
# have agreed, each newcomer compares for itself, so nothing is asked until their number changes.
stop_if_outnumbered() {
    pause=0
    while pause=$((pause + (pause < 10))) && sleep $pause; do
        REPLICAS=$(wanted_replicas)
        [ "$REPLICAS" != "${agreed:-}" ] || continue
        served=$(fetch_briefly http://127.0.0.1:2381/identity | grep ^cluster=) || :
        identity=${served:-$identity} agreed=
        [ -n "$(own cluster)" ] || continue
        compare_identities
        [ -z "$served" ] || ours=$((ours + 1))
        [ "$ours" != "$REPLICAS" ] || agreed=$REPLICAS
        ! is_outnumbered || break
    done
    echo "other Pods serve another cluster; stopping this member"
    [ "$behind" = 0 ] || (mark_stray) || :
    kill $$
}
