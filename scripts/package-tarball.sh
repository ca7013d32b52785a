#!/bin/sh
# Makes a tarball of static programs that run on any Linux of the machine's kind, whatever
# libraries it has: dist/etcd-vVERSION-linux-ARCH.tar.gz
#   scripts/package-tarball.sh [DEST [BUILD]]     BUILD: programs that are built already
# CORACLE_ARCH=arm64 selects the cross build.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"
dest=${1:-dist}
. scripts/packages/common.sh
build=${2:-}
[ -n "$build" ] || build_static
scripts/packages/stage.sh "$build" "$work/tree"
[ -n "$cross" ] || arch=$(uname -m)
[ "$arch" = x86_64 ] && arch=amd64
[ "$arch" = aarch64 ] && arch=arm64
name=etcd-v$version-linux-$arch
# Programs lie at the top, as in etcd's own tarballs: `tar -xf` into a folder of the PATH works.
# So none may have the name of a system's command, such as `install`.
mkdir "$work/$name"
mv "$work"/tree/usr/bin/* "$work/$name/"
expand_script packaging/tarball-install >"$work/$name/install-coracle"
chmod 755 "$work/$name/install-coracle"
# Nothing else there may begin with "etcd", because people install etcd*.
for doc in README.md CHANGELOG.md SECURITY.md LICENSE docs licenses; do
    [ ! -e "$work/tree/usr/share/doc/coracle/$doc" ] || cp -al "$work/tree/usr/share/doc/coracle/$doc" "$work/$name/"
done
# Settings lie apart, so that copying share/system over an installation leaves edited ones alone.
mkdir -p "$work/$name/share/settings"
mv "$work/tree/etc" "$work/$name/share/settings/"
mv "$work/tree" "$work/$name/share/system"
mkdir -p "$dest"
tar -C "$work" --owner=0 --group=0 --sort=name -czf "$dest/$name.tar.gz" "$name"
echo "$dest/$name.tar.gz"
