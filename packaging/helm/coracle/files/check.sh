# shellcheck shell=sh
# What restore.check adds to the restore's own steps, which it runs on a scratch volume.

try_write() {
    etcdctl put check "" --command-timeout=30s >/dev/null || fail "the restored cluster would take no writes"
}

# Each volume keeps its old data. The first Pod also holds the snapshot, and sorts its keys.
check_space() {
    size=$(du -sm staging/data | cut -f 1)
    for pod in $(seq 0 $((REPLICAS - 1)) | sed "s/^/$CLUSTER-/"); do
        need=$size
        [ "$pod" != "$CLUSTER-0" ] || need=$((2 * $(du -sm staging | cut -f 1) - size))
        free=$(fetch_briefly "http://$pod.$CLUSTER:2381/metrics" | awk '/^coracle_disk_free_bytes / { printf "%d", $2 / 1048576 }')
        [ -n "$free" ] || echo "$pod does not tell its free disk space; it needs $need MiB"
        [ "${free:-$need}" -ge "$need" ] || fail "$pod needs $need MiB of free disk space, and had $free MiB at its last write"
    done
}
