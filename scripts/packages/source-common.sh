# Sourced by the scripts that build a library from Debian's sources, with Debian's security fixes.
# The sources come from the machine's own mirrors, and apt checks their signature. The machine's
# settings and lists of apt are not touched. Sets $deps, and holds a lock on it until the script ends.
# CORACLE_ARCH=arm64 selects the cross build: $arch and $cross are as in common.sh.
scripts=$(cd "$(dirname "$0")" && pwd)
scripts=${scripts%/packages}
scripts=${scripts%/building}
deps=${scripts%/*}/.deps
arch=$(dpkg --print-architecture)
cross=
if [ "${CORACLE_ARCH:-$arch}" != "$arch" ]; then
    arch=arm64
    cross=aarch64-linux-gnu-
    deps=$deps/for-arm64
fi
mkdir -p "$deps"
exec 9>"$deps/sources.lock"
flock 9

to_debian_13='s/\<\(bookworm\|\(old\)*stable\)\>/trixie/g'

with_lists() { # apt-get or apt-cache, arguments...
    tool=$1
    shift
    "$tool" -qq -c apt.conf -o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts="$work/sources" \
        -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work" -o APT::Sandbox::User=root \
        -o APT::Architecture="$arch" -o APT::Architectures="$arch" "$@"
}

apt() {
    with_lists apt-get "$@"
}

quietly() {
    "$@" >log 2>&1 || { tail -n 30 log >&2 && exit 1; }
}

# Enters a temporary folder, in which `apt source` works. Sets $lists_are_whole to true or false.
fetch_lists() { # [a script for sed that changes the release]
    work=$(mktemp -d "$deps/sources.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    mkdir -p lists/partial sources
    eval "$(apt-config shell etc Dir::Etc/d)"
    for file in "$etc"sources.list "$etc"sources.list.d/*; do
        [ ! -f "$file" ] || ! grep -qE 'debian|ubuntu' "$file" ||
            sed "s/^deb /deb-src /; s/^Types:.*/Types: deb-src/; ${1:-}" "$file" >"sources/${file##*/}"
    done
    printf '#clear APT::Update::%s;\n' Post-Invoke Post-Invoke-Success >apt.conf
    lists_are_whole=true
    # No reason to stop: others' repositories may have no sources.
    apt -o APT::Update::Error-Mode=any update >&2 || lists_are_whole=false
}

source_version() { # package
    apt source --print-uris "$1" | sed -n "s/.* $1_\([^ ]*\)\.dsc .*/\1/p"
}

newest_of() { # stem
    printf '%s\n' "$1"-* | sort -V | tail -n 1
}

# Prints the newest folder STEM-VERSION. If there is none, or with --update if Debian 13 has a newer
# version, it first unpacks the sources into `tree` and calls `build`, which fills `root`.
from_debian_13() { # package, how its version begins, stem, [--update]
    if [ "${4:-}" = --update ] || [ ! -d "$(newest_of "$3")" ]; then
        fetch_lists "$to_debian_13"
        if ! version=$(source_version "$1" | grep "^$2"); then
            echo "${0##*/}: apt finds no sources of Debian 13's $1 $2" >&2
            [ -d "$(newest_of "$3")" ] || exit 1
            echo "${0##*/}: going on with $(newest_of "$3"), which may lack security fixes" >&2
        elif [ ! -d "$3-$version" ]; then
            echo "${0##*/}: building $1 $version, which can take a few minutes" >&2
            quietly apt source "$1=$version"
            mv "$1"-*/ tree
            build
            keep tree "$3-$version"
        fi
    fi
    newest_of "$3"
}

# Sets $CC to the compiler that also builds the programs.
choose_compiler() {
    if [ -n "$cross" ]; then
        CC=$("$scripts/packages/sysroot-arm64.sh")/cc
    else
        CC=$("$scripts/building/compiler.sh")
    fi
    export CC
}

# Those of the hardening flags in meson.build that ask nothing of the code.
compiler_flags() {
    case $arch in
    amd64) branches=-fcf-protection=full ;;
    arm64) branches=-mbranch-protection=standard ;;
    *) branches= ;;
    esac
    echo "-O2 -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection $branches" \
        "-fno-delete-null-pointer-checks -fno-strict-overflow -fno-strict-aliasing -ftrivial-auto-var-init=zero"
}

# Prints a part for the name of a library's folder, so that another compiler, flag or option causes a new build.
recipe() { # options
    echo "$($CC --version | head -n 1) $(compiler_flags) $*" | sha256sum | cut -c 1-8
}

# Without warnings, which some projects make errors: their sources are older than our compilers.
cmake_build() { # options; builds in the folder `build`
    [ -z "$cross" ] || set -- -DCMAKE_SYSTEM_NAME=Linux "$@"
    quietly cmake -B build -G Ninja -DCMAKE_POLICY_VERSION_MINIMUM=3.5 -DCMAKE_BUILD_TYPE=None \
        -DCMAKE_POSITION_INDEPENDENT_CODE=ON -DCMAKE_C_FLAGS="$(compiler_flags) -w -ffile-prefix-map=$work=." "$@"
    quietly ninja -C build
}

# Adds to the folder `root` what scripts/packages/licenses.sh reads, and moves it into its place.
keep() { # folder of the sources, place
    cp "$1/debian/copyright" root
    for field in Source Version; do
        dpkg-parsechangelog -l "$1/debian/changelog" -S $field
    done | paste -s -d ' ' >root/package
    mv -T root "$2"
}
