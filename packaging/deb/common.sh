# What the maintainer scripts share. scripts/package-deb.sh puts it in the place of "#COMMON#".
#
# Our package does not conflict with Debian's etcd-server, because apt removes a conflicting package
# before any of our scripts can look at its data. Its files are diverted instead, and come back when
# our package is removed.

DIVERTED="/usr/bin/etcd /usr/bin/etcdctl /usr/bin/etcdutl /usr/share/man/man1/etcdctl.1.gz
    /lib/systemd/system/etcd.service"
# In /etc/etcd. The first installation copies them from /usr/share/coracle, and no upgrade changes them.
# A purge deletes only those copies, because etcd may need a file that was there before.
SETTINGS_FILES="etcd.conf backup.conf backup.secrets"
DEBIAN_SETTINGS=/etc/default/etcd
PACKAGED_UNIT=/lib/systemd/system/etcd.service
# The same file as later packages of etcd name it. dpkg does not know that /lib leads to /usr/lib.
UNIT_ALIAS=/usr$PACKAGED_UNIT
OWN_UNIT=/etc/systemd/system/etcd.service
DROP_INS=/etc/systemd/system/etcd.service.d
LINK_DROP_IN=$DROP_INS/00-coracle-linked-home.conf
# Exists from our installation until etcd has the data again.
STATE=/var/lib/coracle

say() {
    echo "coracle: $*" >&2
}

# File by file, because an operator may keep data or backups in a folder of this name.
forget_hand_back() {
    rm -rf $STATE/tool
    rm -f $DROP_INS/zz-coracle-hand-back.conf $STATE/hand-back $STATE/etcd $STATE/etcdutl \
        $STATE/data-dir $STATE/wal-dir
}

forget_state() {
    forget_hand_back
    rm -f $STATE/debian-settings
    [ ! -d $STATE ] || rmdir $STATE 2>/dev/null || say "$STATE is kept: it holds files that are not ours"
}

has_systemd() {
    [ -d /run/systemd/system ]
}

has_unit() {
    [ -f $OWN_UNIT ] || [ -f $PACKAGED_UNIT ]
}

# Without a unit, etcd-server was removed, but its settings and data may be left.
reads_debians_settings() {
    unit=$OWN_UNIT
    [ -f $unit ] || unit=$PACKAGED_UNIT
    ! has_unit || grep -qs '^EnvironmentFile=-\?/etc/default/' $unit $DROP_INS/*.conf
}

# X.Y of a program of etcd; empty if it is missing, or is Coracle.
etcd_version() { # program
    "$1" --version 2>/dev/null |
        awk -F '[ .]' '/^etcd Version/ { v = $3 "." $4 } /^Coracle/ { v = "" } END { print v }'
}

holds_our_store() { # data directory
    for store in "$1"/member/store/????????????????; do
        [ ! -d "$store" ] || return 0
    done
    return 1
}

divert() { # --add or --remove, --rename or --no-rename, file
    dpkg-divert --quiet --package coracle --divert "$3.distrib" "$2" "$1" "$3"
}
