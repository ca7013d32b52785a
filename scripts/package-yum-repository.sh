#!/bin/sh
# Signs RPMs and adds them to a signed yum repository, a folder that any web server can serve.
#   scripts/package-yum-repository.sh FOLDER KEY [PACKAGE.rpm...]     KEY: a secret RSA key of gpg
# Needs rpm, createrepo-c and gnupg.
set -eu
fail() {
    echo "$*" >&2
    exit 2
}
[ $# -ge 2 ] || fail "usage: scripts/package-yum-repository.sh FOLDER KEY [PACKAGE.rpm...]"
folder=$1
key=$2
shift 2
# 1 is RSA's number in OpenPGP.
[ "$(gpg --with-colons --list-secret-keys "$key" | grep '^sec:' | cut -d : -f 4)" = 1 ] ||
    fail "$key must name one secret key, and of RSA: CentOS 7 cannot check newer kinds"
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

ask() { # package, format
    rpm -qp --nosignature --qf "$2" "$1"
}

mkdir -p "$folder/packages"
for rpm; do
    published=$folder/packages/$(ask "$rpm" '%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}.rpm')
    if [ ! -e "$published" ]; then
        cp "$rpm" "$work/signed.rpm"
        rpmsign --addsign --rpmv3 --define "__gpg $(command -v gpg)" --define "_gpg_name $key" \
            --define "_gpg_digest_algo sha256" "$work/signed.rpm" >&2
        install -m 644 "$work/signed.rpm" "$published"
    fi
    [ "$(ask "$rpm" '%{SHA256HEADER}')" = "$(ask "$published" '%{SHA256HEADER}')" ] ||
        fail "$published exists with other contents: raise the version"
done

# The index is made and signed aside, so that a failure leaves the published index valid. Its parts
# have their checksums in their names. CentOS 7 cannot read zstd, which newer createrepo_c prefers.
createrepo_c --quiet --general-compress-type gz --outputdir "$work" "$folder"
gpg --local-user "$key" --digest-algo SHA256 --armor --detach-sign "$work/repodata/repomd.xml"
gpg --armor --export "$key" >"$work/coracle.asc"
install -D -m 644 -t "$folder/repodata" "$work"/repodata/*-*
mv "$work"/repodata/repomd.xml* "$folder/repodata"
mv "$work/coracle.asc" "$folder"
