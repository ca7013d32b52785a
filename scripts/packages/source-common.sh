# Sourced by the scripts that build a library from Debian's sources, with Debian's security fixes.
# The sources come from the machine's own mirrors, and apt checks their signature. The machine's
# settings and lists of apt are not touched. Sets $deps, and holds a lock on it until the script ends.
# CORACLE_ARCH=arm64 selects the cross build: $arch and $cross are as in common.sh.
deps=$(cd "$(dirname "$0")/../.." && pwd)/.deps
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

apt() {
    apt-get -qq -c apt.conf -o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts="$work/sources" \
        -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work" -o APT::Sandbox::User=root \
        -o APT::Architecture="$arch" -o APT::Architectures="$arch" "$@"
}

quietly() {
    "$@" >log 2>&1 || { tail -n 30 log >&2 && exit 1; }
}

# Enters a temporary folder, in which `apt source` works.
fetch_lists() { # [a script for sed that changes the release]
    work=$(mktemp -d "$deps/sources.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    mkdir -p lists/partial sources
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
        [ ! -f "$file" ] || ! grep -qE 'debian|ubuntu' "$file" ||
            sed "s/^deb /deb-src /; s/^Types:.*/Types: deb-src/; ${1:-}" "$file" >"sources/${file##*/}"
    done
    printf '#clear APT::Update::%s;\n' Post-Invoke Post-Invoke-Success >apt.conf
    apt update >&2 || : # others' repositories may have no sources
}

compiler_flags() {
    echo "$(DEB_HOST_ARCH=$arch DEB_BUILD_MAINT_OPTIONS=hardening=+all dpkg-buildflags --get CFLAGS) -D_FORTIFY_SOURCE=2 -g0"
}

cmake_build() { # options; builds in the folder `build`
    [ -z "$cross" ] || set -- -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_C_COMPILER="${cross}gcc" "$@"
    quietly cmake -B build -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_POSITION_INDEPENDENT_CODE=ON \
        -DCMAKE_C_FLAGS="$(compiler_flags)" "$@"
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
