# shellcheck shell=sh
# Tells our files and units from the operator's, for every way of installing. A name proves nothing:
# many operators call their own job etcd-backup.

BACKUP_UNITS="etcd-backup.timer etcd-backup.service etcd-archive.service etcd-drill.timer etcd-drill.service"

# Each of our units has this line, which systemd ignores. Units that 0.6.1 or earlier has left on a
# host have only the words below. Ansible's host.py has a tested copy.
UNIT_MARK="^X-Coracle=yes$"
OLD_SERVER_WORDS="^Description=.*\(Coracle\)$"
OLD_BACKUP_WORDS="etcd-backup\(8\)|^Description=(A .* of etcd's .* each night|Metrics of etcd's backups)$"

# By its contents, because no list records what a tarball has installed.
is_our_file() { # path
    if head -c 4 "$1" 2>/dev/null | grep -q ELF; then
        grep -qi coracle "$1"
    else
        grep -Eqs "$UNIT_MARK|$OLD_SERVER_WORDS|$OLD_BACKUP_WORDS" "$1"
    fi
}

# Exits if one of these exists, and is not ours.
refuse_to_replace() { # remedy, paths
    remedy=$1
    shift
    for path; do
        if [ -e "$path" ] && ! is_our_file "$path"; then
            echo "coracle: nothing was changed, because $path is not Coracle's and would be replaced. $remedy" >&2
            exit 1
        fi
    done
}

refuse_to_replace_backups() { # folders of the programs, the helpers and the units
    refuse_to_replace "Rename it, also in the jobs that run it" "$1/etcd-backup" "$2/etcd-backup"
    for name in $BACKUP_UNITS; do
        refuse_to_replace "Move the job's units to /etc/systemd/system, and run 'systemctl reenable' for its timer" "$3/$name"
    done
}

# For installations that have no preflight, and no way back.
refuse_to_replace_etcd() { # folders of the programs and the units
    refuse_to_replace "Move it away, or follow docs/deploying/migration.md" "$1/etcd" "$1/etcdctl" "$1/etcdutl" "$2/etcd.service"
}

# A unit of the same name in /etc hides the package's.
is_packaged_unit() { # name
    systemctl show -p FragmentPath "$1" | grep -Eq "=(/usr)?/lib/systemd/system/$1\$"
}

# A drop-in may wrap the program in a script, and the operator's own unit may run the program.
runs_our_archiver() {
    is_packaged_unit etcd-archive.service ||
        systemctl show -p ExecStart etcd-archive.service | grep -Eq '[= ]/usr/(bin|libexec)/etcd-backup '
}

# Fails if Debian's policy-rc.d forbids the action. deb-systemd-invoke asks that program too, but
# hides the answer from its caller, and RPM's hosts lack it.
may_invoke() { # action, unit
    [ -x /usr/sbin/policy-rc.d ] || return 0
    policy_status=0
    /usr/sbin/policy-rc.d "$2" "$1" || policy_status=$?
    [ $policy_status = 101 ] || return 0
    echo "coracle: /usr/sbin/policy-rc.d does not allow the $1 of $2" >&2
    return 1
}

# Before a package is removed.
end_our_backups() {
    ! runs_our_archiver || ! may_invoke stop etcd-archive.service || systemctl stop etcd-archive.service || true
    for name in etcd-backup.timer etcd-archive.service etcd-drill.timer; do
        is_packaged_unit $name || continue
        systemctl --no-reload disable $name || true
        ! may_invoke stop $name || systemctl stop $name || true
    done
}
