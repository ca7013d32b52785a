#!/bin/sh
# Prints the path of a folder with Debian's arm64 libraries, a compiler `cc` and meson's cross.ini. Debian
# has no cross GCC that is new enough, so that compiler is clang. If the folder lacks a library,
# all are downloaded and unpacked. The machine's own packages are not touched.
#
#   --update    also if Debian has a newer version of one; static programs carry their libraries
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
sysroot=$root/.deps/arm64
libraries=$("$root/scripts/deps.sh" --list "$(. /etc/os-release && echo "$VERSION_ID")" |
    grep -o 'lib[a-z0-9.-]*-dev')
# clang has no start-up files and no libgcc of its own.
libraries="$libraries $(dpkg-query -W -f '${Depends}' clang-22 | grep -o 'libgcc-[0-9]*-dev')"
if [ "${1:-}" = --update ] || [ "$(cat "$sysroot/libraries" 2>/dev/null)" != "$libraries" ]; then
    mkdir -p "$root/.deps"
    work=$(mktemp -d "$sysroot.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    mkdir -p "$work/lists/partial" "$work/archives/partial" "$work/root"
    : >"$work/status"
    # Of the machine's configuration for apt, leave out the hooks: they act on the machine's state.
    printf '#clear APT::Update::%s;\n' Post-Invoke Post-Invoke-Success >"$work/apt.conf"
    apt() {
        apt-get -qq -c "$work/apt.conf" -o APT::Architecture=arm64 -o APT::Architectures=arm64 \
            -o Dir::State="$work" -o Dir::State::status="$work/status" -o Dir::Cache="$work" \
            -o APT::Sandbox::User=root "$@"
    }
    apt update >&2
    apt install --print-uris --no-install-recommends $libraries >"$work/root/downloads"
    if [ "${1:-}" = --update ] && cmp -s "$work/root/downloads" "$sysroot/downloads"; then
        echo "$sysroot"
        exit
    fi
    apt install --download-only --no-install-recommends $libraries >&2
    for deb in "$work"/archives/*.deb; do
        # The files get today's time, so that the programs are linked again. licenses.sh reads `owners`.
        owner=$(dpkg-deb --show --showformat '${source:Package} ${source:Version} ${Package}' "$deb")
        dpkg-deb --fsys-tarfile "$deb" | tar -xvm -C "$work/root" >"$work/files"
        sed -n "s|^\.\(.*\.a\)$|\1 $owner|p" "$work/files" >>"$work/root/owners"
        dpkg-deb -I "$deb" shlibs >>"$work/root/shlibs" 2>/dev/null || true
    done
    # An absolute link would lead out of the sysroot.
    find "$work/root" -type l -lname '/*' | while read -r link; do
        ln -sfnr "$work/root$(readlink "$link")" "$link"
    done
    cat >"$work/root/cc" <<END
#!/bin/sh
exec clang-22 --target=aarch64-linux-gnu --sysroot='$sysroot' "\$@"
END
    chmod +x "$work/root/cc"
    cat >"$work/root/cross.ini" <<END
[binaries]
c = '$sysroot/cc'
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'

[properties]
sys_root = '$sysroot'
pkg_config_libdir = '$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig'

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
END
    echo "$libraries" >"$work/root/libraries"
    rm -rf "$sysroot"
    mv -T "$work/root" "$sysroot"
fi
echo "$sysroot"
