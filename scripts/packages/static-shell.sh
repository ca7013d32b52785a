#!/bin/sh
# For the images: prints the path of Debian's newest static BusyBox or bash. The package is only
# unpacked, because installing it would replace the BusyBox with which the machine boots.
#   scripts/packages/static-shell.sh busybox|bash
set -eu
# shellcheck source=scripts/packages/source-common.sh
. "$(dirname "$0")/source-common.sh"
prefix=$deps/$1
fetch_lists 's/deb-src/deb/'
if apt download "$1-static" >&2; then
    dpkg-deb -x ./*.deb tree
    # The layout that scripts/packages/licenses.sh reads.
    install -D "$(find tree -type f -path "*/bin/$1*")" "root/lib/$1"
    cp "tree/usr/share/doc/$1-static/copyright" root
    dpkg-deb --show --showformat "$1 \${source:Version}\n" ./*.deb >root/package
    if ! diff -r root "$prefix" >/dev/null 2>&1; then # another script may be reading it
        rm -rf "$prefix"
        mv -T root "$prefix"
    fi
else
    [ -d "$prefix" ] || exit 1
    echo "static-shell.sh: going on with $prefix, which may lack security fixes" >&2
fi
echo "$prefix/lib/$1"
