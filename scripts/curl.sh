#!/bin/sh
# For the static programs: prints a folder with a libcurl that speaks only HTTP and HTTPS, and builds
# it if it is missing. Debian's own libcurl.a needs Kerberos, of which Debian has no static library.
# The sources are those of Debian's package, with its security fixes, and apt checks their signature.
# An update of the installed package causes a new build. The machine's settings of apt are not touched.
set -eu
deps=$(cd "$(dirname "$0")/.." && pwd)/.deps
prefix=$deps/curl-$(dpkg-query -W -f '${source:Version}' libcurl4-openssl-dev)
mkdir -p "$deps"
exec 9>"$deps/curl.lock"
flock 9
if [ ! -d "$prefix" ]; then
    work=$(mktemp -d "$deps/curl.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    mkdir -p lists/partial sources
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
        [ ! -f "$file" ] || ! grep -q debian "$file" ||
            sed 's/^deb /deb-src /; s/^Types:.*/Types: deb-src/' "$file" >"sources/${file##*/}"
    done
    printf '#clear APT::Update::%s;\n' Post-Invoke Post-Invoke-Success >apt.conf
    apt() {
        apt-get -qq -c apt.conf -o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts="$work/sources" \
            -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work" -o APT::Sandbox::User=root "$@"
    }
    quietly() {
        "$@" >log 2>&1 || { tail -n 30 log >&2 && exit 1; }
    }
    apt update >&2 || : # others' repositories may have no sources
    quietly apt source curl
    # The authorities that the program trusts are chosen when it runs (src/objects/s3_request.c).
    quietly cmake -S curl-*/ -B build -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_POSITION_INDEPENDENT_CODE=ON \
        -DCMAKE_C_FLAGS="$(DEB_BUILD_MAINT_OPTIONS=hardening=+all dpkg-buildflags --get CFLAGS) -D_FORTIFY_SOURCE=2 -g0" \
        -DBUILD_SHARED_LIBS=OFF -DBUILD_CURL_EXE=OFF -DBUILD_TESTING=OFF -DENABLE_MANUAL=OFF -DHTTP_ONLY=ON \
        -DCURL_USE_OPENSSL=ON -DCURL_CA_BUNDLE=none -DCURL_CA_PATH=none -DCURL_ZLIB=OFF -DCURL_BROTLI=OFF \
        -DCURL_ZSTD=OFF -DCURL_USE_LIBSSH2=OFF -DCURL_USE_LIBPSL=OFF -DUSE_LIBIDN2=OFF -DUSE_NGHTTP2=OFF \
        -DCURL_DISABLE_COOKIES=ON -DCURL_DISABLE_NETRC=ON -DCURL_DISABLE_NTLM=ON -DCURL_DISABLE_DOH=ON
    quietly ninja -C build
    install -D -m 644 -t root/lib build/lib/libcurl.a
    install -D -m 644 -t root/include/curl curl-*/include/curl/*.h
    cp curl-*/debian/copyright root
    dpkg-parsechangelog -l curl-*/debian/changelog -S Version >root/version
    mv -T root "$prefix"
fi
echo "$prefix"
