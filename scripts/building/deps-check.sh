#!/bin/sh
# Says what a build lacks, and fails if it lacks anything. Changes nothing.
set -eu
here=$(dirname "$0")
compiler=$("$here/compiler.sh") || compiler=

has() { # kind, name, least version
    case $1 in
    cc) [ -n "$compiler" ] ;;
    program) command -v "$2" ;;
    protoc) command -v protoc || command -v protoc-c ;;
    meson) printf '%s\n' "$3" "$(meson --version)" | sort -C -V ;;
    header) echo "#include <$2>" | ${compiler:-cc} ${CPPFLAGS:-} -E - ;;
    library) pkg-config --atleast-version="$3" "$2" ;;
    esac >/dev/null 2>&1 </dev/null
}

missing= apt= dnf=
while read -r kind name least deb rpm; do
    [ "$kind" != "#" ] || continue
    ! has "$kind" "$name" "$least" || continue
    # There a build takes Debian 13's (scripts/packages/llhttp.sh).
    [ "$name" != libllhttp ] || ! grep -qsx VERSION_CODENAME=bookworm /etc/os-release || continue
    [ "$kind" != cc ] || name="a newer compiler" deb=clang-22 rpm=clang
    [ "$least" = 0 ] || name="$name $least or later"
    missing="$missing
    $name"
    apt="$apt $deb"
    dnf="$dnf $rpm"
done <"$here/packages.txt"
[ -n "$missing" ] || exit 0

cat >&2 <<END
A build lacks what scripts/deps.sh cannot install on this system:$missing

Install them, with their development files, and try again. The usual commands are, as root:
    apt install$apt
    dnf install$dnf

If your system lacks a library or has an older one, build it and name its folder in PKG_CONFIG_PATH.
Or make the static programs on Debian 12: they run on any Linux (docs/getting-started/install.md).
END
exit 1
