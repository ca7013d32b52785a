#!/bin/sh
# Makes all that a release holds, from a commit: the source, the Debian packages, the tarball, the
# RPM and the images (on x86-64 also for arm64), the Helm chart, the Ansible collection, their bill of
# materials, and the checksums in SHA256SUMS.
#   scripts/release.sh [DEST]     DEST: dist/VERSION. It must not exist, and appears only when whole.
# CORACLE_SIGNING_KEY names a secret key of gpg, which then signs the checksums.
set -eu
cd "$(dirname "$0")/.."
unset CORACLE_ARCH
. scripts/packages/common.sh
dest=${1:-dist/$version}
[ ! -e "$dest" ] || fail "$dest exists"
[ -e .git ] && [ "$(git rev-parse --is-shallow-repository)" = false ] ||
    fail "a release needs a whole clone, because the version counts commits"
[ -z "$(git status --porcelain --untracked-files=no)" ] || fail "commit your changes first: the version names a commit"
strays=$(git ls-files --others --exclude-standard docs examples packaging)
[ -z "$strays" ] || fail "these files are not committed, but could be packed: $strays"
[ "$arch" != amd64 ] || scripts/building/compiler.sh --gcc >/dev/null || fail "a release is built by the compiler that CI tests"
command -v buildah >/dev/null || fail "the image needs buildah; as root: apt install buildah"
command -v ansible-galaxy >/dev/null || fail "the collection needs Ansible; as root: apt install ansible-core"
scripts/deps.sh --python >&2
key=${CORACLE_SIGNING_KEY:-}
[ -z "$key" ] || gpg --list-secret-keys -- "$key" >/dev/null || fail "gpg has no secret key $key"
made=$work/made
mkdir "$made"

git archive --prefix="coracle-$version/" HEAD | tar -x -C "$work"
echo "$version" >"$work/coracle-$version/.archive-version" # for scripts/version.sh
tar -C "$work" --owner=0 --group=0 --mode=go-w --sort=name --mtime="@$(git log -1 --format=%ct)" \
    -czf "$made/coracle-$version-source.tar.gz" "coracle-$version"

for kind in deb library tarball rpm image chart ansible; do
    "scripts/package-$kind.sh" "$made" >&2
done
scripts/package-deb.sh --static "$made" >&2
if [ "$arch" = amd64 ]; then
    for kind in deb library tarball rpm image; do
        CORACLE_ARCH=arm64 "scripts/package-$kind.sh" "$made" >&2
    done
fi
rm -rf "$made/image" "$made/image-shell" "$made/image-bitnami" # what the images were built from

[ "$(scripts/version.sh)" = "$version" ] || fail "the checkout changed during the build"
scripts/python scripts/packages/sbom.py --list "$made"/* >"$work/libraries"
refuse_old_libraries "$work/libraries" || fail "a release must know that its libraries are current"
scripts/python scripts/packages/sbom.py "$version" "$made"/* >"$work/sbom"
mv "$work/sbom" "$made/coracle-$version.cdx.json"
mv "$work/libraries" "$made/coracle-$version-libraries.txt"
(cd "$made" && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS .)
[ -z "$key" ] || gpg --local-user "$key" --armor --detach-sign "$made/SHA256SUMS"
mkdir -p "$(dirname "$dest")"
mv -T "$made" "$dest"
echo "If you publish it, copy its coracle-$version-libraries.txt to packaging/released-libraries.txt." >&2
echo "$dest"
