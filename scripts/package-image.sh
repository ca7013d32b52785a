#!/bin/sh
# Makes the container images, for `docker load` or `podman load`:
#   dist/coracle-VERSION-image.tar              the programs alone
#   dist/coracle-VERSION-image-shell.tar        with BusyBox
#   dist/coracle-VERSION-image-bitnami.tar      with bash too, for files written for Bitnami's image
# The files of a cross build (CORACLE_ARCH=arm64) end in -arm64.tar.
#
#   scripts/package-image.sh [DEST [BUILD]]     BUILD: static programs that are built already
# Without buildah it only prepares the folders DEST/image*, for any other builder.
set -eu
cd "$(dirname "$0")/.."
. scripts/packages/common.sh
dest=${1:-dist}
build=${2:-}
[ -n "$build" ] || build_static
emulator=${cross:+qemu-aarch64}

rootfs=$dest/image/rootfs
rm -rf "$rootfs"
install -d "$rootfs/usr/local/bin" "$rootfs/var/etcd" "$rootfs/var/lib/etcd"
install -d -m 1777 "$rootfs/tmp" "$rootfs/var/tmp"
for tool in etcd etcdctl etcdutl etcd-backup; do
    ! readelf -d "$build/src/cmd/$tool" | grep -q NEEDED || fail "$build/src/cmd/$tool is not static"
    "${cross}strip" --strip-debug -o "$rootfs/usr/local/bin/$tool" "$build/src/cmd/$tool"
done
install -D -m 644 LICENSE "$rootfs/usr/share/doc/coracle/LICENSE"
# Debian's public authorities, without those that were added on the build host.
install -d "$rootfs/etc/ssl/certs"
awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$rootfs/etc/ssl/certs/ca-certificates.crt"
scripts/packages/licenses.sh "$build" "$rootfs/usr/share/doc/coracle/licenses" /usr/share/ca-certificates/mozilla
printf '%s:x:%s::/:/sbin/nologin\n' root 0:0 nonroot 65532:65532 nobody 65534:65534 >"$rootfs/etc/passwd"
printf '%s:x:%s:\n' root 0 nonroot 65532 nobody 65534 >"$rootfs/etc/group"
echo 'hosts: files dns' >"$rootfs/etc/nsswitch.conf"
cp packaging/container/Containerfile "$dest/image/Dockerfile"

busybox=$(scripts/packages/static-shell.sh busybox)
rootfs=$dest/image-shell/rootfs
rm -rf "$rootfs"
cp -aT "$dest/image" "$dest/image-shell"
install -D -t "$rootfs/bin" "$busybox"
$emulator "$busybox" --list | grep -vx busybox | while read -r program; do
    ln -s busybox "$rootfs/bin/$program"
done
ln -s ../bin "$rootfs/usr/bin"
scripts/packages/licenses.sh "$build" "$rootfs/usr/share/doc/coracle/licenses" /usr/share/ca-certificates/mozilla "$busybox"

bash=$(scripts/packages/static-shell.sh bash)
rootfs=$dest/image-bitnami/rootfs
rm -rf "$rootfs"
cp -aT "$dest/image-shell" "$dest/image-bitnami"
install -t "$rootfs/bin" "$bash"
install -D -t "$rootfs/usr/local/libexec" packaging/container/bitnami/start.sh
install -d "$rootfs/opt/bitnami/scripts/etcd" "$rootfs/opt/bitnami/etcd/bin"
for folder in bitnami/etcd bitnami/etcd/data opt/bitnami/etcd opt/bitnami/etcd/conf opt/bitnami/etcd/certs opt/bitnami/etcd/data; do
    install -d -m 775 "$rootfs/$folder" # user 1001 has the group root
done
for link in scripts/etcd/entrypoint.sh scripts/etcd/run.sh scripts/etcd/healthcheck.sh \
    scripts/etcd/preupgrade.sh scripts/etcd/prestop.sh etcd/bin/etcd; do
    ln -s /usr/local/libexec/start.sh "$rootfs/opt/bitnami/$link"
done
ln -s /usr/local/bin/etcdctl /usr/local/bin/etcdutl "$rootfs/opt/bitnami/etcd/bin"
scripts/packages/licenses.sh "$build" "$rootfs/usr/share/doc/coracle/licenses" /usr/share/ca-certificates/mozilla "$busybox" "$bash"
cp packaging/container/bitnami/Containerfile "$dest/image-bitnami/Dockerfile"

builder() {
    buildah --root "$work/storage" --runroot "$work/run" --storage-driver vfs "$@" >&2
}

pack() { # the suffix of its folder, tags and file
    name=localhost/coracle/etcd:$tag$1 # kubeadm demands an image that is named etcd
    release_name=localhost/coracle:${tag#*-coracle.}$1
    latest_name=localhost/coracle:latest$1
    if ! command -v buildah >/dev/null; then
        echo "buildah is not installed; run: docker build${cross:+ --platform linux/arm64} -t $name -t $release_name -t $latest_name $dest/image$1"
        return
    fi
    archive=$dest/coracle-$version-image$1${cross:+-arm64}.tar
    unpacked=$work/image$1
    rm -f "$archive"
    # OCI's own manifest format has no field for HEALTHCHECK. OCI runtimes read Docker's format too.
    builder build --quiet --pull-never --isolation chroot --format docker --timestamp 0 ${cross:+--arch=arm64} \
        -t "$name" "$dest/image$1"
    builder push --quiet "$name" "docker-archive:$unpacked.tar:$name"
    # buildah writes only one name into an archive.
    mkdir "$unpacked"
    tar -xf "$unpacked.tar" -C "$unpacked"
    sed -i "s|\"$name\"|&,\"$release_name\",\"$latest_name\"|" "$unpacked/manifest.json"
    (cd "$unpacked" && tar -c --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -- *) >"$archive"
    echo "$archive"
}

tag=$(scripts/packages/image-tag.sh ${emulator:+"$emulator"} "$build/src/cmd/etcd")
pack ""
pack -shell
pack -bitnami
