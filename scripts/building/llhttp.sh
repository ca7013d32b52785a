#!/bin/sh
# For Debian 12 and Ubuntu 24.04, which have no libllhttp: prints the root under which the sources of
# llhttp lie, and fails if they are missing or unknown. With --fetch it first unpacks them
# from the package node-llhttp into .deps/llhttp. Installing that package is no way, because it
# conflicts with every nodejs except Debian's own. --knows ROOT only checks the sources there.
set -eu
deps=$(cd "$(dirname "$0")/../.." && pwd)/.deps

# The files are pinned instead of the package, whose version changes with each update of undici.
# Only Debian's 8.1.0 goes into releases. For Ubuntu's llhttp 9, the package's signature must do.
is_known() {
    if grep -qsx '#define LLHTTP_VERSION_MAJOR 9' "$1/usr/share/include/llhttp/llhttp.h"; then
        [ -f "$1/usr/share/llhttp/llhttp.c" ]
        return
    fi
    (cd "$1" && sha256sum --check --status) 2>/dev/null <<END
d10cbae21267c5d08e0dac01c8584c799b50be7dddd0a0f3193d110922981c38  usr/share/include/llhttp/llhttp.h
6e5a4528cd67bb79c3b1c1e08bb8b4d9beeac4775877098d28be0a8f0d000897  usr/share/llhttp/api.c
c55eda50972fb150c093d54ba4a92921906f1f51ee60a6b1e0d13f5b9877f539  usr/share/llhttp/http.c
af384dc4a9e83b4b2ef8a658117a42afa1ee1585344563818ac730604e150f5f  usr/share/llhttp/llhttp.c
END
}

if [ "${1:-}" = --knows ]; then
    is_known "$2"
    exit
fi
if [ "${1:-}" = --fetch ] && ! is_known "$deps/llhttp"; then
    mkdir -p "$deps"
    work=$(mktemp -d "$deps/llhttp.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    (cd "$work" && apt-get -q -o APT::Sandbox::User=root download node-llhttp >&2)
    dpkg-deb -x "$work"/node-llhttp_*.deb "$work/root"
    if ! is_known "$work/root"; then
        echo "llhttp.sh: node-llhttp holds other sources than those of Debian 12;" \
            "install libllhttp 9.2.1 or later" >&2
        exit 1
    fi
    rm -rf "$deps/llhttp"
    mv -T "$work/root" "$deps/llhttp"
fi

for root in / "$deps/llhttp"; do
    if is_known "$root"; then
        echo "$root"
        exit 0
    fi
done
exit 1
