#!/bin/sh
# Writes into a folder the licences of others' code that the programs of a build hold, and their
# versions into the file VERSIONS. Makes no folder if the programs hold no such code.
#   scripts/packages/licenses.sh BUILD FOLDER [FILE...]     FILE: more files of the system that ship
# The linker's maps name the libraries, so a new library cannot be forgotten.
set -eu
build=$1
folder=$2
shift 2

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

add() { # package, version, copyright file
    mkdir -p "$folder"
    grep -qsxF "$1 $2" "$folder/VERSIONS" || echo "$1 $2" >>"$folder/VERSIONS"
    install -m 644 "$3" "$folder/$1.txt"
    # Debian's files only refer to the text of a common licence.
    for text in $(grep -oE '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "$3"); do
        [ ! -f "$text" ] || install -D -m 644 -t "$folder/common-licenses" "$text"
    done
}

linked() {
    for map in "$build"/src/cmd/etcd*.map; do
        [ ! -f "$map" ] || sed -n 's|^\(/[^ (]*\.a\)(.*|\1|p' "$map"
    done | sort -u
}

# For a GCC that is not Debian's. Its libraries name the compiler that they were built with, which is itself.
gcc_of() { # library
    readelf -p .comment "$1" 2>/dev/null | sed -n 's/.*GCC: ([^)]*) \([0-9.]*\).*/\1/p' | sort -uV | tail -n 1
}

rm -f "$folder/VERSIONS"
packages=
for file in $(linked) "$@"; do
    file=$(realpath "$file")
    built=${file%/lib/*}
    if [ -f "$built/package" ]; then # by scripts/packages/source-common.sh
        add $(cat "$built/package") "$built/copyright"
        continue
    fi
    sysroot=${file%/usr/lib/*}
    if [ -f "$sysroot/owners" ]; then # by scripts/packages/sysroot-arm64.sh
        owner=$(grep -F "${file#"$sysroot"} " "$sysroot/owners") || fail "cannot find the licence of $file"
        add $(echo "$owner" | cut -d ' ' -f 2,3) "$sysroot/usr/share/doc/${owner##* }/copyright"
        continue
    fi
    if owner=$(dpkg-query -S "$file" 2>/dev/null || dpkg-query -S "${file#/usr}" 2>/dev/null); then
        packages="$packages ${owner%%: *}"
        continue
    fi
    case $file in
    */libgcc.a | */libgcc_eh.a) add gcc "$(gcc_of "$file")" "$(dirname "$0")/../../third_party/libgcc/copyright" ;;
    *) fail "cannot find the licence of $file: no Debian package holds it" ;;
    esac
done
for package in $(printf '%s\n' $packages | sort -u); do
    add "$(dpkg-query -W -f '${source:Package}' "$package")" \
        "$(dpkg-query -W -f '${source:Version}' "$package")" "/usr/share/doc/${package%:*}/copyright"
done

llhttp=$build/third_party/llhttp
[ ! -f "$llhttp/package" ] || add $(cat "$llhttp/package") "$llhttp/copyright"
