#!/bin/sh
# Says which libraries of static programs have an update in Debian. Run it on the release of Debian
# that built them. It asks the machine's mirrors, and needs no root. Debian has no GCC that is new
# enough, so libgcc is compared with this machine's GCC, which the nightly run installs anew.
#
#     scripts/library-updates.sh [FILE...]
#
# FILE is the licenses/VERSIONS of a package: a source package and its version on each line. The
# default is the list of the last release. Exit status 1: an update is due. 2: apt could not tell.
set -eu
scripts=$(cd "$(dirname "$0")" && pwd)
[ $# -gt 0 ] || set -- "$scripts/../packaging/released-libraries.txt"
held=$(sort -u -- "$@" | grep .) || { echo "library-updates.sh: no libraries are listed in $*" >&2 && exit 2; }
# shellcheck source=scripts/packages/source-common.sh
. "$scripts/packages/source-common.sh"
status=0

unknown() {
    echo "library-updates.sh: $*" >&2
    [ $status = 1 ] || status=2
}

due() {
    echo "$*"
    status=1
}

# Prints the source and its version for each package that apt would install, except backports.
candidates() {
    with_lists apt-cache -o Dir::State::status=/dev/null dumpavail | awk -F '[ ()]+' '
        $1 == "Package:" { name = $2; version = "" }
        $1 == "Source:" { name = $2; if ($3 != "") version = $3 }
        $1 == "Version:" && version == "" { version = $2 }
        $0 == "" && version !~ /~bpo/ { print name, version }'
}

check() { # source, version
    newest=
    # shellcheck disable=SC2013 # a version is one word
    for offer in $(awk -v name="$1" '$1 == name { print $2 }' offers | sort -u); do
        dpkg --compare-versions "$offer" le "$newest" || newest=$offer
    done
    if [ -z "$newest" ]; then
        unknown "found no current version of $1"
    elif dpkg --compare-versions "$newest" gt "$2"; then
        due "$1 $2 has an update: $newest"
    fi
}

borrowed=$(
    fetch_lists "$to_debian_13"
    printf '%s %s\n' openssl "$(source_version openssl)" wslay "$(source_version wslay)"
    $lists_are_whole
) || unknown "apt could not read all lists of sources"
llhttp=$(
    fetch_lists "$to_debian_13; s/deb-src/deb/"
    with_lists apt-cache -o Dir::State::status=/dev/null show libllhttp-dev 2>/dev/null | sed -n 's/^Version:/llhttp/p'
    $lists_are_whole
) || unknown "apt could not read all lists of Debian 13's packages"
gcc=$(compiler=$("$scripts/building/compiler.sh" --gcc 2>/dev/null) && $compiler -dumpfullversion) || gcc=
fetch_lists 's/deb-src/deb/'
$lists_are_whole || unknown "apt could not read all lists of packages"
{ printf '%s\n' "$borrowed" "$llhttp" "gcc $gcc" && candidates; } >offers
while read -r name version; do
    check "$name" "$version" </dev/null
done <<END
$held
END
exit $status
