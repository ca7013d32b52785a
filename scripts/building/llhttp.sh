#!/bin/sh
# For Debian 12 and Ubuntu 24.04, which have no libllhttp: prints the root under which the sources of
# llhttp lie, and fails if they are missing or too old.
#   --fetch         first unpacks the package node-llhttp into .deps/llhttp, unless that has been done
#   --update        only replaces .deps/llhttp, if it exists and apt offers other sources
#   --version ROOT  only prints the version of the sources there
# apt checks the package's signature. Installing the package is no way, because it conflicts with
# every nodejs except Debian's own.
set -eu
deps=$(cd "$(dirname "$0")/../.." && pwd)/.deps
oldest=8.1.0 # src/lib/rpc/h1_syntax.h closes the holes of this version, but not those of older ones

# llhttp's own number stays when Debian fixes it, so a checksum follows: by that library-updates.sh
# notices a fix. Debian 12's original files have none, because released packages list them so.
version_in() { # root
    set -- "$1/usr/share/include/llhttp/llhttp.h" "$1/usr/share/llhttp/api.c" "$1/usr/share/llhttp/http.c" \
        "$1/usr/share/llhttp/llhttp.c"
    ls "$@" >/dev/null 2>&1 || return 1
    number=$(sed -n 's/^#define LLHTTP_VERSION_[A-Z]* //p' "$1" | paste -s -d .)
    printf '%s\n' "$oldest" "$number" | sort -C -V || return 1
    version=$number+$(cat "$@" | sha256sum | cut -c 1-12)
    echo "${version%+e68fde0a3926}"
}

download() {
    mkdir -p "$deps"
    work=$(mktemp -d "$deps/llhttp.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    (cd "$work" && apt-get -qq -o APT::Sandbox::User=root -o APT::Get::AllowUnauthenticated=false \
        download node-llhttp >&2)
}

unpack() {
    dpkg-deb -x "$work"/node-llhttp_*.deb "$work/root"
    if ! offered=$(version_in "$work/root"); then
        echo "llhttp.sh: node-llhttp lacks the sources of llhttp $oldest or later;" \
            "install libllhttp 9.2.1 or later" >&2
        exit 1
    fi
    [ "$offered" != "$(version_in "$deps/llhttp")" ] || return 0
    find "$work/root" -type f -exec touch {} + # with Debian's dates, Ninja could overlook the update
    rm -rf "$deps/llhttp"
    mv -T "$work/root" "$deps/llhttp"
}

case ${1:-} in
--version)
    version_in "$2"
    exit
    ;;
--update)
    [ -d "$deps/llhttp" ] || exit 0
    if download; then
        unpack
    else
        echo "llhttp.sh: going on with $deps/llhttp, which may lack security fixes" >&2
    fi
    exit
    ;;
--fetch)
    if ! version_in "$deps/llhttp" >/dev/null; then
        download
        unpack
    fi
    ;;
esac

for root in / "$deps/llhttp"; do
    if version_in "$root" >/dev/null; then
        echo "$root"
        exit 0
    fi
done
exit 1
