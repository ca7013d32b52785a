#!/bin/sh
# Packs programs that are built already into an RPM, and prints its path. The empty package that
# upgrades the distribution's etcd goes beside it.
#   scripts/packages/rpm.sh DEST BUILD VERSION
set -eu
cd "$(dirname "$0")/../.."
. scripts/packages/common.sh
dest=$1 build=$2 version=$3

scripts/packages/stage.sh "$build" "$work/tree"
etcd_version=$(${STAGE_EMULATOR:-} "$build/src/cmd/etcd" --version | sed -n 's/^etcd Version: //p')

# A script that runs before the files are unpacked has only what it carries itself.
"${cross}strip" -o "$work/etcd" "$work/tree/usr/bin/etcd"
for file in "$work/etcd" "$work/tree/etc/etcd/etcd.conf" packaging/systemd/etcd.service \
    packaging/systemd/etcd-219.service; do
    echo "    base64 -d <<'END_' | gzip -d >\"\$new/${file##*/}\""
    gzip -n <"$file" | base64 -w 1000
    echo END_
done >"$work/files"
for name in pre preun postun; do
    expand_script packaging/rpm/$name | sed -e "/#FILES#/{r $work/files" -e 'd;}' >"$work/$name"
done

rpmbuild --quiet -bb ${cross:+--target aarch64} \
    --define "_topdir $work/rpm" --define "tree $work/tree" --define "scripts $work" \
    --define "coracle_version $version" --define "etcd_version $etcd_version" packaging/coracle.spec >&2
install -D -m 644 -t "$dest" "$work"/rpm/RPMS/*/*.rpm
echo "$dest/$(basename "$work"/rpm/RPMS/*/coracle-*.rpm)"
