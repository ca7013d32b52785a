#!/bin/sh
# Measures Coracle beside etcd 3.7 on slow disks, on long links, with large stores and under overload.
#
#     bench/scale.sh EXPERIMENT [name=number ...]
#
#   lists     the first list after a reboot under a memory cap, by pages and by RangeStream
#   watch     a watch with prev_kv on a store larger than memory, and another watcher beside it
#   recovery  from a reboot until an imitated API server is current, under writes and a memory cap
#   apiserver the same for a real kube-apiserver (KUBE_APISERVER, or else by micromamba), without writes
#
#   join      a member joins under writes
#   large     steady writes to gigabytes of Pods, through lists, compactions, a snapshot and a crash
#   save      the time and the size of a snapshot
#   wear      bytes at the device for each byte written
#   churn     the writes that a disk sustains
#   tail      the slowest of 2,000 small writes a second, with compactions
#
#   links     small writes beside large ones on long links
#   overload  a modest client beside more writes than the disks can take
#   narrow    the same on narrow links
#   congestion  steady writes before, while and after long links are congested
#   syncs     syncs suddenly become slow or uneven under steady writes
#   burst     many writes at once after idleness, with slow syncs
#   reads     round trips of a linearizable read among others
#
# iops=, mbs=, request= and flush= (both in ms) describe the disk. limit= bounds the run in seconds,
# and logs=1 keeps the members' logs. An experiment's other numbers are in its source in bench/scale.
# CORACLE (build/src/cmd/etcd) and ETCD name the servers; "-" leaves one out. Disk images go to TMPDIR.
# Needs root, Go, FUSE, loop devices and mkfs.ext4. A memory cap needs a control group below the caller's.
# Exit status: 0 Coracle met the goals, 1 it missed one, 2 the set-up failed.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
case ${1:--h} in
-h | --help)
    sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"
    exit 0
    ;;
esac

built() {
    "$root/scripts/python" -c \
        'import sys; from harness import foreign; print(foreign.build(sys.argv[1]))' "$1"
}

scale=$(built scale) || exit 2
etcd=${ETCD:-$(built etcd-3.7)} || exit 2
if [ "$1" = apiserver ]; then
    KUBE_APISERVER=${KUBE_APISERVER:-$(built kubernetes)/kube-apiserver} || exit 2
    export KUBE_APISERVER
fi
exec "$scale" "${CORACLE:-$root/build/src/cmd/etcd}" "$etcd" "$@"
