#!/bin/sh
# Run by `meson install`: lays out what the packages hold, and copies it into the folders that Meson
# was configured with. Settings that exist are left alone.
set -eu
prefix=$1 bindir=$2 libexecdir=$3 libdir=$4 includedir=$5 datadir=$6 mandir=$7 sysconfdir=$8
build=$MESON_BUILD_ROOT
scripts=$MESON_SOURCE_ROOT/scripts
[ -z "${MESON_INSTALL_DRY_RUN:-}" ] || exit 0
# shellcheck source=packaging/ownership.sh
. "$MESON_SOURCE_ROOT/packaging/ownership.sh"
root=${DESTDIR:-}
refuse_to_replace_etcd "$root$bindir" "$root$prefix/lib/systemd/system"
refuse_to_replace_backups "$root$bindir" "$root$libexecdir" "$root$prefix/lib/systemd/system"
# Units below /usr/local hide those below /usr.
[ "$prefix" != /usr/local ] || refuse_to_replace_backups "$root$bindir" "$root$libexecdir" "$root/usr/lib/systemd/system"
umask 022
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT

"$scripts/packages/stage.sh" "$build" "$tree"
for program in "$tree"/usr/bin/*; do
    cp "$build/src/cmd/${program##*/}" "$program" # with its debugging information
done
if [ -e "$build/src/clients/library/libcoracle.so.1" ]; then # a static build has no library
    "$scripts/package-library.sh" --prefix "$tree/usr" "$build"
    sed -i "s|^prefix=.*|prefix=$prefix|; s|^libdir=.*|libdir=$libdir|; s|^includedir=.*|includedir=$includedir|" \
        "$tree/usr/lib/pkgconfig/coracle.pc"
fi

# These files name the packages' paths. Marks come first, so that no path is replaced twice.
sed -i "s|/usr/bin/etcd|@BIN@/etcd|g; s|/usr/libexec/|@LIBEXEC@/|g; s|/usr/share/|@DATA@/|g
    s|/usr/lib/systemd/|@PREFIX@/lib/systemd/|g; s|/etc/etcd/|@ETC@/etcd/|g
    s|@BIN@|$bindir|g; s|@LIBEXEC@|$libexecdir|g; s|@DATA@|$datadir|g; s|@PREFIX@|$prefix|g
    s|@ETC@|$sysconfdir|g" "$tree"/usr/lib/systemd/system/* "$tree"/usr/share/coracle/*.service \
    "$tree"/usr/libexec/* "$tree"/etc/etcd/* "$tree/usr/share/doc/coracle/etcd-backup.cron"

cd "$tree"
find . ! -type d | sort | while read -r file; do
    case $file in
    ./etc/*) target=$sysconfdir/${file#./etc/} ;;
    ./usr/bin/*) target=$bindir/${file#./usr/bin/} ;;
    ./usr/include/*) target=$includedir/${file#./usr/include/} ;;
    ./usr/libexec/*) target=$libexecdir/${file#./usr/libexec/} ;;
    ./usr/lib/libcoracle* | ./usr/lib/pkgconfig/*) target=$libdir/${file#./usr/lib/} ;;
    ./usr/share/man/*) target=$mandir/${file#./usr/share/man/} ;;
    ./usr/share/*) target=$datadir/${file#./usr/share/} ;;
    *) target=$prefix/${file#./usr/} ;;
    esac
    target=$root$target
    case $file in
    ./etc/*) [ ! -e "$target" ] || continue ;;
    *) echo "$target" >>"$build/meson-logs/install-log.txt" ;; # for `ninja uninstall`
    esac
    [ -n "${MESON_INSTALL_QUIET:-}" ] || echo "Installing $target"
    mkdir -p "${target%/*}"
    rm -f "$target" # a running program may have the library mapped
    cp -P "$file" "$target"
done
