#!/bin/sh
# Debian 12 has no libllhttp, and the sources in its node-llhttp have known holes. So this prints a folder
# with Debian 13's static library, and downloads that if it is missing. On any other system, or if a
# libllhttp is installed, it prints nothing, and the system's library is used.
#
#   --update    first asks apt for a newer version; no installed package would tell of its fixes
set -eu
grep -qsx VERSION_CODENAME=bookworm /etc/os-release || exit 0
[ -n "${CORACLE_ARCH:-}" ] || ! pkg-config --atleast-version=9.2.1 libllhttp || exit 0
# shellcheck source=scripts/packages/source-common.sh
. "$(dirname "$0")/source-common.sh"
stem=$deps/llhttp

if [ "${1:-}" = --update ] || [ ! -d "$(newest_of "$stem")" ]; then
    fetch_lists "$to_debian_13; s/deb-src/deb/"
    if apt -o APT::Get::AllowUnauthenticated=false download libllhttp-dev >&2; then
        version=$(dpkg-deb --field ./*.deb Version)
        # The files get today's time, so that the programs are linked again.
        dpkg-deb --fsys-tarfile ./*.deb | tar -xm
        install -D -m 644 -t root/lib usr/lib/*/libllhttp.a
        install -D -m 644 -t root/include usr/include/llhttp.h
        cp usr/share/doc/libllhttp-dev/copyright root
        echo "llhttp $version" >root/package
        [ -d "$stem-$version" ] || mv -T root "$stem-$version"
    else
        echo "llhttp.sh: apt cannot get Debian 13's libllhttp-dev" >&2
        [ -d "$(newest_of "$stem")" ] || exit 1
        echo "llhttp.sh: going on with $(newest_of "$stem"), which may lack security fixes" >&2
    fi
fi
newest_of "$stem"
