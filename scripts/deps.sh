#!/bin/sh
# Installs what building needs, on any release of Debian, Ubuntu and Fedora. It names the packages
# first, removes none, and enables or starts no service. What is there already is left alone, so a
# second run needs neither root nor a network. On another system it only says what is missing.
#
#   --essential  also what scripts/test.sh needs
#   --python     only the Python of .python-version, if the machine lacks it
#   --site       only MkDocs, for the manual's site
#   --list 12    installs nothing, and prints the packages that Debian 12 (or 13) needs for building
#
# These know only Debian's packages, and all from --full on want Debian 12:
#
#   --static     also what the tarball, the RPM and the image need
#   --arm64      also the cross compiler
#   --full       also what scripts/test.sh --full needs
#   --lint       also what scripts/gates.sh needs
#   --test       both of these
#   --release    all of the above, and what scripts/test.sh --release needs
# shellcheck disable=SC2086 # the lists are split into packages
set -eu
cd "$(dirname "$0")/.."

# shellcheck source=/dev/null
system=$([ ! -r /etc/os-release ] || { . /etc/os-release && echo "${ID:-} ${VERSION_ID:-}"; })
[ "${1:-}" != --list ] || system="debian ${2:?--list needs 12 or 13}"

# Another release is tried with the same names, and deps-check.sh then judges what came of it.
case $system in
"debian 12" | "debian 13" | "fedora "*) known=true ;;
*) known=false ;;
esac

essential="" full="" lint="" static="" arm64="" release=""
case $system in
"debian "* | "ubuntu "*)
    manager=apt
    build="dpkg-dev $(awk '!/^#/ { print $4 }' scripts/building/packages.txt)"
    clang=clang-22 sanitizers=libclang-rt-22-dev pip=python3-venv
    # The others may have no such package, and apt would then install nothing.
    [ "$system" = "debian 13" ] || build=$(echo "$build" | grep -v llhttp)
    essential="libcmocka-dev openssl nghttp2-client curl git rpm iproute2 procps spin"
    full="jq e2fsprogs xfsprogs btrfs-progs systemd mandoc make ansible-core
        chromium chromium-driver etcd-client etcd-server"
    lint="ccache libcmocka-dev shellcheck jq ansible-core"
    ! $known || lint="$lint clang-22 clang-format-22 clang-tidy-22 libclang-rt-22-dev llvm-22"
    static="ca-certificates rpm cmake make perl"
    arm64="$clang binutils-aarch64-linux-gnu qemu-user"
    release="prometheus patroni postgresql python3-etcd buildah apt-utils gnupg zsh fish debootstrap
        createrepo-c dnf cron openssh-client qemu-system-x86 qemu-utils kmod cpio xz-utils"
    [ "${system% *}" = ubuntu ] || release="$release firefox-esr"
    ;;
"fedora "*)
    manager=dnf
    build=$(awk '!/^#/ { print $5 }' scripts/building/packages.txt)
    clang=clang sanitizers=compiler-rt pip=python3
    essential="libcmocka-devel libasan libubsan openssl nghttp2 curl git-core iproute procps-ng"
    ;;
*) manager="" build="" clang="" sanitizers="" pip="" ;;
esac

as_root() {
    if [ "$(id -u)" = 0 ]; then
        "$@"
    elif command -v sudo >/dev/null; then
        sudo "$@"
    else
        echo "deps.sh: not root and no sudo; run it once as root" >&2
        exit 1
    fi
}

failed() {
    ! $known || exit 1
    echo "deps.sh: that failed on $system, which this script does not know; going on" >&2
}

is_installed() {
    case $manager in
    apt) dpkg-query -W -f '${db:Status-Status}\n' "$1" 2>/dev/null | grep -qx installed ;;
    dnf) rpm --quiet -q --whatprovides "$1" ;;
    esac
}

install() {
    missing=""
    for package in $(printf '%s\n' "$@" | sort -u); do
        is_installed "$package" || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    echo "deps.sh: installing with $manager:$missing"
    case $manager in
    apt) (as_root scripts/building/apt-install.sh $missing) || failed ;;
    dnf) as_root dnf install -y -q --setopt=install_weak_deps=False $missing ;;
    esac
}

install_python() {
    scripts/building/python.sh >/dev/null 2>&1 && return
    install $pip
    scripts/building/python.sh --fetch >/dev/null
}

install_mkdocs() {
    [ ! -d .deps/mkdocs ] || return 0
    set -- mkdocs==1.6.1 mkdocs-material==9.8.4 markdown==3.11.5 pymdown-extensions==14.2
    echo "deps.sh: installing with pip, into .deps/mkdocs: $*"
    install_python
    "$(scripts/building/python.sh)" -m pip install --quiet --root-user-action=ignore --target .deps/mkdocs "$@"
}

case ${1:-} in
"")
    # A machine that can build needs no packages: it may have pip's Meson, or libcurl with GnuTLS.
    # Making a Debian package also takes dpkg-dev.
    if scripts/building/deps-check.sh 2>/dev/null; then
        $known || exit 0
        build=$(echo "$build" | grep -o dpkg-dev || :)
    fi
    install $build
    ;;
--essential) install $build $essential ;;
--full) install $build $essential $full ;;
--lint) install $build $lint ;;
--test) install $build $essential $full $lint ;;
--static) install $build $static ;;
--arm64) install $build $arm64 ;;
--release)
    install $build $essential $full $lint $static $arm64 $release
    install_mkdocs || echo "deps.sh: pip cannot get MkDocs; the site's test will be skipped" >&2
    ;;
--python)
    install_python
    exit
    ;;
--site)
    install_mkdocs
    exit
    ;;
--list)
    echo $build $clang
    exit
    ;;
*)
    echo "usage: scripts/deps.sh [--essential | --full | --lint | --test | --release | --static | --arm64 |" \
        "--python | --site | --list RELEASE]" >&2
    exit 2
    ;;
esac
# The system's GCC may be too old. A compiler that the user has named is not replaced.
[ -n "${CC:-}" ] || scripts/building/compiler.sh >/dev/null 2>&1 || install $clang
case ${1:-} in
--essential | --full | --lint | --test | --release)
    scripts/building/compiler.sh --gcc >/dev/null 2>&1 || install $sanitizers
    install_python
    scripts/building/venv.sh
    ;;
esac
[ "$manager" = apt ] || exec scripts/building/deps-check.sh

$known || pkg-config --exists libllhttp || install libllhttp-dev
scripts/building/deps-check.sh
scripts/packages/llhttp.sh >/dev/null

case ${1:-} in
--essential | --full | --test | --release)
    scripts/building/etcd-3.4.sh || echo "deps.sh: etcd 3.4 cannot be had; its tests will be skipped" >&2
    ;;
esac
