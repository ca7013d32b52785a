# shellcheck shell=bash
# Namespaces and cgroups in which a container runtime can run without touching the machine. Sourced by a
# script whose first argument is a folder, which gets all that the runtime writes.
node=$1

has_cgroup_v2() {
    ! grep -qv ^0:: /proc/self/cgroup
}

# Runs a command in a cgroup namespace. With v1, the groups lie below the caller's own, whose limits therefore
# still hold. With v2, only a group without processes can be divided, so systemd delegates a new one.
exec_in_cgroups() {
    # shellcheck disable=SC2016
    ! has_cgroup_v2 || exec systemd-run --quiet --scope -p Delegate=yes -p MemoryMax=4G sh -ec '
        init=/sys/fs/cgroup$(cut -d : -f 3- /proc/self/cgroup)/init
        mkdir "$init"
        exec unshare --cgroup sh -ec "$0" "$init" "$@"' 'echo 0 >"$0/cgroup.procs"; exec "$@"' "$@"
    while IFS=: read -r _ controller path; do
        controller=${controller#name=}
        group=/sys/fs/cgroup/${controller:-unified}${path%/}/coracle-node-$$
        mkdir "$group" || { echo "SKIP: cannot make a cgroup" && exit 77; }
        echo "$group" >>"$node/cgroups"
        case $controller in
        cpuset) for file in cpuset.{cpus,mems}; do cat "$group/../$file" >"$group/$file"; done ;;
        memory) echo 4G >"$group/memory.limit_in_bytes" ;;
        esac
        echo $BASHPID >"$group/cgroup.procs"
    done <<<"$(cat /proc/self/cgroup)"
    exec unshare --cgroup "$@"
}

make_mounts() {
    mount --bind "$node" "$node"
    mkdir -p "$node"/{var/{tmp,log,lib},etc,etc-work}
    mount --bind "$node/var" /var
    ln -s /run /var/run
    mount -t overlay -o "lowerdir=/etc,upperdir=$node/etc,workdir=$node/etc-work" none /etc
    for folder in /run /usr/libexec /dev/shm; do mount -t tmpfs none $folder; done
    mount --bind /dev/null /dev/kmsg
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    for wish in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do # the kubelet sees plain files
        echo "${wish#*=}" >"/run/${wish#*/}"
        mount --bind "/run/${wish#*/}" "/proc/sys/${wish%=*}"
    done
    umount -R /sys/fs/cgroup
    mount -t sysfs -o ro none /sys
    mount_cgroups
    mount -o remount,bind,ro /
    mount --make-rshared /
}

mount_cgroups() {
    if has_cgroup_v2; then
        mount -t cgroup2 none /sys/fs/cgroup
        sed -E 's/\w+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
        return
    fi
    mount -t tmpfs none /sys/fs/cgroup
    while IFS=: read -r _ controller _; do
        case $controller in
        "") mount --mkdir -t cgroup2 none /sys/fs/cgroup/unified ;;
        name=*) mount --mkdir -t cgroup -o "none,$controller" none "/sys/fs/cgroup/${controller#name=}" ;;
        *) mount --mkdir -t cgroup -o "$controller" none "/sys/fs/cgroup/$controller" ;;
        esac
    done </proc/self/cgroup
}

remove_cgroups() {
    kill -KILL $! 2>/dev/null || :
    while read -r group; do
        for _ in $(seq 120); do
            ! find "$group" -depth -type d -delete 2>/dev/null || break
            sleep 0.5
        done
    done <"$node/cgroups"
}

# Runs the calling script again with these arguments, as the namespaces' first process. Returns only there.
enter_namespaces() {
    if [ $$ != 1 ]; then
        : >"$node/cgroups"
        exec_in_cgroups setpriv --pdeathsig KILL unshare --net --mount --pid --uts --ipc --mount-proc --kill-child "$0" "$@" &
        trap remove_cgroups EXIT
        wait $!
        exit
    fi
    export HOME=/var/tmp TMPDIR=/var/tmp
    make_mounts
    cd /var/tmp || exit
}
