# Sourced by the package scripts, in the project's root. Sets $version (scripts/version.sh), $arch,
# $cross (the prefix of binutils) and $work (a temporary folder). CORACLE_ARCH=arm64 selects the
# cross build.
umask 022
version=$(scripts/version.sh)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

arch=$(dpkg --print-architecture 2>/dev/null || uname -m)
cross=
if [ "${CORACLE_ARCH:-$arch}" != "$arch" ]; then
    [ "$CORACLE_ARCH" = arm64 ] || fail "CORACLE_ARCH must be $arch or arm64"
    arch=arm64
    cross=aarch64-linux-gnu-
    scripts/deps.sh --arm64 >&2
    sysroot=$(scripts/packages/sysroot-arm64.sh)
    export STAGE_STRIP="${cross}strip" STAGE_EMULATOR=qemu-aarch64 QEMU_LD_PREFIX="$sysroot"
fi

# These three set $build.
build_in() { # folder, options for meson
    build=$1
    mkdir -p "$build"
    (
        flock 9 # two package scripts may need the same build at once
        [ -f "$build/build.ninja" ] || scripts/configure.sh "$@" -Dtests=false --buildtype=release -Db_pie=true 9<&-
        remove_outdated_programs
        # dash would replace the subshell by its last command, and so give the lock up with the descriptor.
        ninja -C "$build" 9<&- || exit
    ) 9<"$build"
}

# A package must get the newest libraries, and Meson looks for them only when it configures.
build_with_updates() { # folder, options for meson
    scripts/packages/llhttp.sh --update >/dev/null
    remove_if_other_compiler "$1"
    [ ! -f "$1/build.ninja" ] || flock -o "$1" ninja -C "$1" reconfigure
    build_in "$@"
}

build_release() {
    if [ -n "$cross" ]; then
        build_with_updates build-arm64 --cross-file "$sysroot/cross.ini"
    else
        scripts/deps.sh
        build_with_updates build-release
    fi
}

build_static() {
    scripts/deps.sh --static
    set -- build-static
    if [ -n "$cross" ]; then
        scripts/packages/sysroot-arm64.sh --update >/dev/null
        set -- build-static-arm64 --cross-file "$sysroot/cross.ini"
    fi
    scripts/packages/openssl.sh --update >/dev/null
    scripts/packages/wslay.sh --update >/dev/null
    build_with_updates "$@" -Dstatic=true
    scripts/packages/licenses.sh "$build" "$work/linked"
    refuse_old_libraries "$work/linked/VERSIONS" ||
        echo "${0##*/}: going on with libraries that may lack security fixes" >&2
}

# Meson keeps a folder's first compiler, and Ninja does not notice an update of it.
remove_if_other_compiler() { # folder
    if [ -n "$cross" ]; then present=$("$sysroot/cc" --version); else present=$($(scripts/building/compiler.sh) --version); fi
    mkdir -p "$1"
    (
        flock 9
        [ "$present" = "$(cat "$1/compiler" 2>/dev/null)" ] || find "$1" -mindepth 1 -delete
        echo "$present" >"$1/compiler"
    ) 9<"$1"
}

# dpkg gives a library the time at which Debian built it, so Ninja can overlook an update.
remove_outdated_programs() {
    for map in "$build"/src/cmd/*.map; do
        [ -f "$map" ] || continue
        changed=$(sed -n 's|^LOAD /|/|p' "$map" | sort -u | while read -r file; do
            [ ! -e "$file" ] || find -L "$file" -cnewer "$map"
        done)
        [ -z "$changed" ] || rm -f "${map%.map}"
    done
}

# Exits if a library has an update. Returns 1 if apt cannot tell.
refuse_old_libraries() { # a list as in licenses/VERSIONS
    [ "${CORACLE_OLD_LIBRARIES:-}" != allow ] || return 0
    updates=$(CORACLE_ARCH='' scripts/library-updates.sh "$1") && return
    [ -n "$updates" ] || return 1
    echo "$updates" | tee "$work/updates" >&2
    packages=$(dpkg-query -W -f '${source:Package} ${Package}\n' |
        awk 'NR == FNR { due[$1]; next } $1 in due { printf " %s", $2 }' "$work/updates" -)
    fail "static programs would keep these libraries' faults. Update them as root, and build again:
    apt update && apt install --only-upgrade$packages
To build with the old ones, set CORACLE_OLD_LIBRARIES=allow."
}

# Prints the Debian packages whose libraries the files need. The paths must be absolute.
deb_depends() {
    if [ -n "$cross" ]; then
        # dpkg does not know the sysroot. A line of shlibs: name, soname version, dependency.
        readelf -d "$@" | sed -n 's/.*(NEEDED).*\[\(.*\)\.so\.\(.*\)\]/^\1 \2 /p' >"$work/needed"
        grep -f "$work/needed" "$sysroot/shlibs" | cut -d ' ' -f 3- | sort -u | paste -s -d ,
    else
        mkdir -p "$work/debian"
        : >"$work/debian/control"
        found=$(cd "$work" && dpkg-shlibdeps -O --ignore-missing-info "$@" 2>"$work/errors") ||
            fail "cannot find the package's dependencies: $(cat "$work/errors")"
        echo "${found#shlibs:Depends=}"
    fi
}

# Prints a script of packaging/, with the shared functions in the place of their marks.
expand_script() { # path
    sed -e '/^#COMMON#$/{r packaging/deb/common.sh' -e 'd;}' \
        -e '/^#PREFLIGHT#$/{r packaging/preflight.sh' -e 'd;}' \
        -e '/^#OWNERSHIP#$/{r packaging/ownership.sh' -e 'd;}' "$1"
}
