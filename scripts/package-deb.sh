#!/bin/sh
# Makes a Debian package, libraries as its dependencies: dist/coracle_VERSION_ARCH.deb
#   scripts/package-deb.sh [--static] [DEST [BUILD [VERSION]]]     BUILD: programs that are built already
# --static: the same package with static programs, for Ubuntu and others whose libraries differ from
# the build host's: dist/coracle-static_VERSION_ARCH.deb
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"
static=
if [ "${1:-}" = --static ]; then
    static=-static
    shift
fi
dest=${1:-dist}
build=${2:-}
. scripts/packages/common.sh
[ -n "$build" ] || if [ -n "$static" ]; then build_static; else build_release; fi
[ -x "$build/src/cmd/etcd" ] || fail "$build holds no programs; without arguments, this script builds them"
tree=$work/tree
scripts/packages/stage.sh "$build" "$tree" /lib/systemd/system
rm "$tree/usr/libexec/etcd-setup" "$tree/usr/share/coracle/etcd-219.service" # postinst does that job
version=${3:-$version}
depends='' server_depends=''
if [ -n "$static" ]; then
    ! readelf -d "$tree"/usr/bin/* | grep -q NEEDED || fail "the programs in $build are not static"
else
    depends=$(deb_depends "$tree"/usr/bin/*)
    server_depends=$(deb_depends "$tree/usr/bin/etcd")
fi

script() { # name, folder
    expand_script "packaging/deb/$1" >"$2/$1"
    chmod 755 "$2/$1"
}
mkdir -p "$tree/DEBIAN" "$tree/usr/share/coracle"
script hand-back "$tree/usr/share/coracle"
install -m 644 packaging/deb/*.conf "$tree/usr/share/coracle"
# No conffiles: dpkg would stop at a prompt whenever a release changes one that the operator has edited.
mv "$tree"/etc/etcd/* "$tree/usr/share/coracle"

# Debian's etcd stays installed beside ours (packaging/deb/common.sh).
grep -v 'Depends: $' >"$tree/DEBIAN/control" <<END
Package: coracle
Version: $version
Architecture: $arch
Maintainer: Coracle maintainers <maintainers@coracle.invalid>
Section: net
Priority: optional
Installed-Size: $(du -sk --exclude=DEBIAN "$tree" | cut -f1)
Pre-Depends: $server_depends
Depends: $depends
Recommends: systemd, curl, ca-certificates
Provides: etcd, etcd-server, etcd-client
Replaces: etcd, etcd-server, etcd-client
Description: replicated key-value store that speaks etcd's interface
 Coracle is etcd written anew in C: the same to clients, members, files and
 people, at a fraction of the processor time and memory. This package brings
 the server etcd, the tools etcdctl, etcdutl and etcd-backup, and the services.
END
for name in preinst postinst prerm postrm; do
    script $name "$tree/DEBIAN"
done
install -m 644 packaging/deb/triggers "$tree/DEBIAN"
# For the preflight in preinst.
"${cross}strip" -o "$tree/DEBIAN/etcd.new" "$tree/usr/bin/etcd"
cp "$tree/lib/systemd/system/etcd.service" "$tree/usr/share/coracle/etcd.conf" "$tree/DEBIAN"
cat "$tree/DEBIAN/etcd.service" packaging/deb/debian-settings.conf >"$tree/DEBIAN/debian.service"
(cd "$tree" && find usr lib -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
mkdir -p "$dest"
dpkg-deb --root-owner-group -Zxz --build "$tree" "$dest/coracle${static}_${version}_$arch.deb"
