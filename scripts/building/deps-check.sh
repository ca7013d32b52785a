#!/bin/sh
# For systems whose packages scripts/deps.sh does not install: says what a build lacks, and fails if
# it lacks anything. Changes nothing.
set -eu

has() { # kind, name, least version
    case $1 in
    program) command -v "$2" ;;
    meson) printf '%s\n' "$3" "$(meson --version)" | sort -C -V ;;
    header) echo "#include <$2>" | ${CC:-cc} ${CPPFLAGS:-} -E - ;;
    library) pkg-config --atleast-version="$3" "$2" ;;
    esac >/dev/null 2>&1 </dev/null
}

missing= apt= dnf=
while read -r kind name least deb rpm; do
    ! has "$kind" "$name" "$least" || continue
    [ "$name" != libllhttp ] || ! "$(dirname "$0")/llhttp.sh" >/dev/null || continue
    [ "$least" = 0 ] || name="$name $least or later"
    missing="$missing
    $name"
    apt="$apt $deb"
    dnf="$dnf $rpm"
done <<END
program cc            0     gcc                 gcc
meson   meson         1.0   meson               meson
program ninja         0     ninja-build         ninja-build
program pkg-config    0     pkg-config          pkgconf-pkg-config
program protoc-c      0     protobuf-c-compiler protobuf-c-compiler
library libprotobuf-c 1.4   libprotobuf-c-dev   protobuf-c-devel
library libnghttp2    1.52  libnghttp2-dev      libnghttp2-devel
library libuv         1.44  libuv1-dev          libuv-devel
library libssl        3.0   libssl-dev          openssl-devel
library yaml-0.1      0     libyaml-dev         libyaml-devel
library libcares      0     libc-ares-dev       c-ares-devel
library libxcrypt     0     libcrypt-dev        libxcrypt-devel
library libllhttp     9.2.1 libllhttp-dev       llhttp-devel
library libcurl       7.84  libcurl4-openssl-dev libcurl-devel
library expat         0     libexpat1-dev       expat-devel
library libsodium     1.0.18 libsodium-dev      libsodium-devel
library libzstd       0     libzstd-dev         libzstd-devel
header  libdeflate.h  0     libdeflate-dev      libdeflate-devel
header  wslay/wslay.h 0     libwslay-dev        wslay-devel
END
[ -n "$missing" ] || exit 0

cat >&2 <<END
This system is not Debian 12 or 13, so nothing was installed. A build lacks:$missing

Install them, with their development files, and try again. The usual names are:
    apt install$apt
    dnf install$dnf

If your system lacks a library or has an older one, build it and name its folder in PKG_CONFIG_PATH.
Or make the static programs on Debian 12: they run on any Linux (docs/getting-started/install.md).
END
exit 1
