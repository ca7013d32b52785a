#!/bin/sh
# Prints the path of a minimal Debian 12, which debootstrap installs at the first call. Test hosts
# reach no outside network, so its apt reads a folder of packages that are downloaded here.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
debian=$root/.deps/debian
mirror=/srv/debian # by that word scripts/packages/source-common.sh knows it
offered="$("$root/scripts/deps.sh" --list 12) ca-certificates rpm busybox curl etcd-server etcd-client apt-utils gnupg prometheus
    prometheus-node-exporter buildah python3-yaml python3-cryptography cmake make perl sudo"
next_sources="openssl wslay"
next_packages="libllhttp-dev"
unpacked="busybox-static bash-static"

inside() {
    chroot "$debian" sh -ec "mkdir -p $mirror/partial; cd $mirror; $1" >&2
}

if [ ! -e "$debian/etc/apt/debian.list" ]; then
    debootstrap --variant=minbase --include=systemd,dbus,iproute2 bookworm "$debian" >&2
    sed 'p; s/^deb /deb-src /' "$debian/etc/apt/sources.list" >"$debian/etc/apt/debian.list"
fi
if [ "$(cat "$debian$mirror/offered" 2>/dev/null)" != "$offered $next_sources $next_packages $unpacked" ]; then
    apt="apt-get -qq -o Dir::Etc::SourceList=debian.list -o Dir::Cache::Archives=$mirror -o APT::Sandbox::User=root"
    sed 's/^deb /deb-src /; s/bookworm/trixie/' "$debian/etc/apt/debian.list" | sort -u >"$debian/etc/apt/next.list"
    # An installed Debian also reads the security updates, where OpenSSL's newest version lies.
    apt-get indextargets --format 'deb-src $(REPO_URI) trixie-security main' 'Label: Debian-Security' |
        sort -u >>"$debian/etc/apt/next.list"
    sed -i 'p; s/^deb-src /deb /' "$debian/etc/apt/next.list"
    inside "$apt -o Dir::Etc::SourceList=next.list update
        $apt -o Dir::Etc::SourceList=next.list download $next_packages
        $apt -o Dir::Etc::SourceList=next.list source --download-only $next_sources
        $apt update
        $apt source --download-only curl
        $apt install --download-only --no-install-recommends $(echo $offered)
        $apt download $unpacked"
    (cd "$debian$mirror" && apt-ftparchive packages . >Packages && apt-ftparchive sources . >Sources)
    echo "deb [trusted=yes] copy:$mirror ./" >"$debian/etc/apt/sources.list"
    inside "apt-get -qq update"
    echo "$offered $next_sources $next_packages $unpacked" >"$debian$mirror/offered"
fi
echo "$debian"
