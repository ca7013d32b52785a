#!/bin/sh
# For the static programs: prints a folder with a libcurl that speaks only HTTP and HTTPS, and builds
# it if it is missing. Debian's own libcurl.a needs Kerberos, of which Debian has no static library.
# An update of the installed package, or of the OpenSSL of scripts/packages/openssl.sh, causes a new build.
set -eu
openssl=$("$(dirname "$0")/openssl.sh")
. "$(dirname "$0")/source-common.sh"
choose_compiler
prefix=$deps/curl-$(recipe "")-$(dpkg-query -W -f '${source:Version}' libcurl4-openssl-dev)-$(basename "${openssl:-system}")
if [ ! -d "$prefix" ]; then
    fetch_lists
    quietly apt source curl
    # The authorities that the program trusts are chosen when it runs (src/tools/objects/transport.c).
    cmake_build -S curl-*/ ${openssl:+"-DOPENSSL_ROOT_DIR=$openssl"} \
        -DBUILD_SHARED_LIBS=OFF -DBUILD_CURL_EXE=OFF -DBUILD_TESTING=OFF -DENABLE_MANUAL=OFF -DHTTP_ONLY=ON \
        -DCURL_USE_OPENSSL=ON -DCURL_CA_BUNDLE=none -DCURL_CA_PATH=none -DCURL_ZLIB=OFF -DCURL_BROTLI=OFF \
        -DCURL_ZSTD=OFF -DCURL_USE_LIBSSH2=OFF -DCURL_USE_LIBPSL=OFF -DUSE_LIBIDN2=OFF -DUSE_NGHTTP2=OFF \
        -DCURL_DISABLE_COOKIES=ON -DCURL_DISABLE_NETRC=ON -DCURL_DISABLE_NTLM=ON -DCURL_DISABLE_DOH=ON
    install -D -m 644 -t root/lib build/lib/libcurl.a
    install -D -m 644 -t root/include/curl curl-*/include/curl/*.h
    keep curl-*/ "$prefix"
fi
echo "$prefix"
