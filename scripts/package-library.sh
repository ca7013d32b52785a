#!/bin/sh
# Makes the C library's Debian packages, libcoracle1 and libcoracle-dev, or installs the library.
#   scripts/package-library.sh [DEST [BUILD]]            DEST: dist
#   scripts/package-library.sh --prefix PREFIX [BUILD]   for example /usr/local
set -eu
cd "$(dirname "$0")/.."
. scripts/packages/common.sh
prefix=
if [ "${1:-}" = --prefix ]; then
    shift
    prefix=$(realpath -m "${1:?--prefix needs a folder}")
fi
dest=${1:-dist}
build=${2:-}
[ -n "$build" ] || build_release

install_shared() { # library folder
    mkdir -p "$1"
    "${cross}strip" --strip-unneeded -o "$work/shared" "$build/src/clients/library/libcoracle.so.1"
    install -m 644 "$work/shared" "$1/libcoracle.so.1"
}

# One object in which only the public names are global. Otherwise internal names such as buf_init
# would collide with a program's own. gcc's intermediate form goes, because it still has those names.
make_static() {
    set -- "$build"/third_party/*/*.a
    [ -e "$1" ] || set -- # the system has llhttp
    "${cross}ld" -r -o "$work/coracle.o" --whole-archive "$build/src/clients/library/liblibrary.a" \
        --no-whole-archive --start-group "$build"/src/*/*/*.a "$build"/proto/*.a "$@" --end-group
    sed -n 's/^ *\(coracle_.*\);/\1/p' src/clients/library/libcoracle.map >"$work/public"
    "${cross}objcopy" --strip-debug -R '.gnu.lto_*' -R '.gnu.debuglto_*' \
        --keep-global-symbols="$work/public" "$work/coracle.o"
    "${cross}ar" rcsD "$work/libcoracle.a" "$work/coracle.o"
}

install_development() { # root, prefix, library folder below the prefix
    top=$1$2
    make_static
    install -d "$top/$3/pkgconfig" "$top/share/man/man3"
    install -m 644 "$work/libcoracle.a" "$top/$3"
    ln -sf libcoracle.so.1 "$top/$3/libcoracle.so"
    install -D -m 644 -t "$top/include" src/clients/library/coracle.h
    install -D -m 644 -t "$top/share/doc/libcoracle-dev/examples" examples/*.[ch] examples/Makefile
    gzip -9n <packaging/man/coracle.3 >"$top/share/man/man3/coracle.3.gz"
    libraries=$(readelf -d "$work/shared" | sed -n '/\[libc\.so/d; s/.*(NEEDED).*\[lib\(.*\)\.so.*/-l\1/p')
    cat >"$top/$3/pkgconfig/coracle.pc" <<END
prefix=$2
libdir=\${prefix}/$3
includedir=\${prefix}/include

Name: coracle
Description: C client for Coracle and etcd
Version: $version
Cflags: -I\${includedir}
Libs: -L\${libdir} -lcoracle
Libs.private: $(echo $libraries) -pthread
END
}

make_deb() { # name, section, what it holds, control lines about other packages
    install -D -m 644 LICENSE "$work/$1/usr/share/doc/$1/copyright"
    scripts/packages/licenses.sh "$build" "$work/$1/usr/share/doc/$1/licenses"
    cat >"$work/$1/DEBIAN/control" <<END
Package: $1
Source: coracle
Version: $version
Architecture: $arch
Multi-Arch: same
Maintainer: Coracle maintainers <maintainers@coracle.invalid>
Section: $2
Priority: optional
Installed-Size: $(du -sk "$work/$1/usr" | cut -f1)
$4
Description: C client for Coracle and etcd ($3)
 Keys, transactions, watches, leases, locks and elections, with TLS and users.
END
    dpkg-deb --root-owner-group -Zxz --build "$work/$1" "$dest/${1}_${version}_$arch.deb"
}

if [ -n "$prefix" ]; then
    install_shared "$prefix/lib"
    install_development "" "$prefix" lib
    exit
fi
lib=lib/$(CC='' dpkg-architecture -a "$arch" -q DEB_HOST_MULTIARCH 2>/dev/null)
mkdir -p "$dest" "$work/libcoracle1/DEBIAN" "$work/libcoracle-dev/DEBIAN"
install_shared "$work/libcoracle1/usr/$lib"
install_development "$work/libcoracle-dev" /usr "$lib"
echo "activate-noawait ldconfig" >"$work/libcoracle1/DEBIAN/triggers"
echo "libcoracle 1 libcoracle1 (>= $version)" >"$work/libcoracle1/DEBIAN/shlibs"
depends=$(deb_depends "$work/libcoracle1/usr/$lib/libcoracle.so.1")
make_deb libcoracle1 libs "shared library" "Depends: $depends"
make_deb libcoracle-dev libdevel "development files" "Depends: libcoracle1 (= $version)
Recommends: pkg-config, libdeflate-dev, libnghttp2-dev, libprotobuf-c-dev, libssl-dev, libutf8proc-dev, libuv1-dev"
