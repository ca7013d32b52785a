#!/bin/sh
# Adds Debian packages to a signed apt repository, a folder that any web server can serve.
#   scripts/package-repository.sh FOLDER KEY [PACKAGE.deb...]     KEY: a secret key of gpg
# Needs apt-utils and gnupg.
set -eu
fail() {
    echo "$*" >&2
    exit 2
}
[ $# -ge 2 ] || fail "usage: scripts/package-repository.sh FOLDER KEY [PACKAGE.deb...]"
folder=$1
key=$2
shift 2
gpg --list-secret-keys "$key" >/dev/null
umask 022
mkdir -p "$folder/pool"
for deb; do
    published=$folder/pool/$(dpkg-deb -W --showformat '${Package}_${Version}_${Architecture}.deb' "$deb")
    [ -e "$published" ] || install -m 644 "$deb" "$published"
    cmp -s "$deb" "$published" || fail "$published exists with other contents: raise the version"
done

# The index is made and signed aside, so that a failure leaves the published index valid.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
(cd "$folder" && apt-ftparchive packages pool) >"$work/Packages"
release=$(apt-ftparchive -o APT::FTPArchive::Release::Origin=Coracle release "$work")
printf '%s\n' "$release" | gpg --local-user "$key" --digest-algo SHA512 --clearsign >"$work/InRelease"
gpg --armor --export "$key" >"$work/coracle.asc"
mv "$work/coracle.asc" "$work/Packages" "$work/InRelease" "$folder"
