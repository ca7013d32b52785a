#!/bin/sh
# For the static programs: prints a folder with libwslay.a, and builds it if it is missing.
# As for OpenSSL, the sources are those of Debian 13; Debian 12 has the same release of wslay.
#
#   --update    first asks apt for a newer version
set -eu
# shellcheck source=scripts/packages/source-common.sh
. "$(dirname "$0")/source-common.sh"
choose_compiler

build() {
    # Its own project would also demand C++, CUnit and Nettle.
    printf '%s\n' 'cmake_minimum_required(VERSION 3.10)' 'project(wslay C)' \
        'add_subdirectory(tree/lib lib)' >CMakeLists.txt
    cmake_build -DWSLAY_STATIC=ON
    install -D -m 644 build/lib/libwslay*.a root/lib/libwslay.a
}

from_debian_13 wslay 1 "$deps/wslay-$(recipe "")" "$@"
