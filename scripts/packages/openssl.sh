#!/bin/sh
# For the static programs on Debian 12: prints a folder with Debian 13's OpenSSL 3.5, and builds it if
# it is missing. Debian 12's OpenSSL 3.0 lacks ML-KEM, and takes far more CPU for a handshake. On any
# other system it prints nothing, and the system's library is used.
#
#   --update    first asks apt for a newer version; no installed package would tell of its fixes
set -eu
grep -qsx VERSION_CODENAME=bookworm /etc/os-release && ! pkg-config --atleast-version=3.5 libssl || exit 0
. "$(dirname "$0")/source-common.sh"
choose_compiler

# As in Debian's package: the folder of openssl.cnf, the checks of RFC 3779 and the fast curves.
options="--prefix=/usr --openssldir=/usr/lib/ssl enable-rfc3779 no-idea no-mdc2 no-rdrand"
case $arch in amd64 | arm64 | ppc64el) options="$options enable-ec_nistp_64_gcc_128" ;; esac
# A static program cannot safely load the modules of the system that it runs on.
options="$options no-shared no-module no-dso no-engine no-legacy"
# The programs accept the same signatures as with OpenSSL 3.0, and use none of these protocols.
options="$options no-ml-dsa no-slh-dsa no-quic no-dtls no-cmp no-cms no-ts no-ct"

build() {
    export AR="${cross}ar" RANLIB="${cross}ranlib"
    quietly env -C tree CFLAGS="$(compiler_flags)" ./Configure "debian-$arch" $options no-apps no-docs no-tests
    quietly make -C tree -j "$(nproc)" build_libs
    install -D -m 644 -t root/lib tree/libcrypto.a tree/libssl.a
    install -D -m 644 -t root/include/openssl tree/include/openssl/*.h
}

from_debian_13 openssl 3.5 "$deps/openssl-$(recipe "$options")" "$@"
