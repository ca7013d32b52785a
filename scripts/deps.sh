#!/bin/sh
# Installs from Debian 12 what building needs; with --test also what the gates,
# the tests and the load generator's comparison need, with --static what static
# programs need, with --arm64 the cross compiler, with --long all that the long
# tests need. What is there already is
# left alone, so that a second run needs neither root nor a network.
set -eu

build_packages="gcc libc6-dev meson ninja-build pkg-config dpkg-dev
    libnghttp2-dev libuv1-dev libprotobuf-c-dev protobuf-c-compiler libssl-dev
    libjson-c-dev libyaml-dev libc-ares-dev libdeflate-dev libcrypt-dev"
# Debian 12 has no such library; scripts/llhttp.sh takes its sources instead.
if [ "$(. /etc/os-release && echo "$ID ${VERSION_ID:-}")" = "debian 13" ]; then
    build_packages="$build_packages libllhttp-dev"
fi
test_packages="libcmocka-dev clang-14 clang-format-14 clang-tidy-14 libclang-rt-14-dev
    etcd-client etcd-server python3 python3-etcd3 python3-grpcio python3-pip mypy
    openssl python3-cryptography
    nghttp2-client curl jq iproute2 e2fsprogs xfsprogs btrfs-progs procps systemd mandoc rpm"
test_packages="$test_packages make chromium chromium-driver python3-selenium"
static_packages="ca-certificates"
arm64_packages="gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user"
long_packages="prometheus patroni postgresql python3-etcd buildah python3-yaml apt-utils gnupg zsh fish debootstrap
    llvm-14"

wanted=$build_packages
case "${1:-}" in
"") ;;
--test) wanted="$wanted $test_packages" ;;
--static) wanted="$wanted $static_packages" ;;
--arm64) wanted="$wanted $arm64_packages" ;;
--long) wanted="$wanted $test_packages $static_packages $arm64_packages $long_packages" ;;
*)
    echo "usage: scripts/deps.sh [--test | --static | --arm64 | --long]" >&2
    exit 2
    ;;
esac

installed() {
    dpkg-query -W -f '${db:Status-Status}\n' "$1" 2>/dev/null | grep -qx installed
}

missing=""
for package in $wanted; do
    installed "$package" || missing="$missing $package"
done

as_root=""
if [ "$(id -u)" != 0 ]; then
    as_root=sudo
fi

if [ -n "$missing" ]; then
    if [ -n "$as_root" ] && ! command -v sudo >/dev/null; then
        echo "deps.sh: not root and no sudo; install as root:" $missing >&2
        exit 1
    fi
    echo "deps.sh: installing" $missing
    # Debian starts the service of a package that it installs; the policy file,
    # where there is none yet, forbids it for the time of this call: a test
    # must not find an etcd on the usual ports that nobody asked for.
    $as_root env DEBIAN_FRONTEND=noninteractive sh -eu -c '
        policy=/usr/sbin/policy-rc.d
        if [ ! -e "$policy" ]; then
            trap "rm -f $policy" EXIT
            printf "#!/bin/sh\nexit 101\n" >"$policy"
            chmod +x "$policy"
        fi
        apt-get update -qq
        apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "$@"' sh $missing
fi

tools=$(dirname "$0")/../.deps/python
if { [ "${1:-}" = --test ] || [ "${1:-}" = --long ]; } && [ ! -x "$tools/bin/ruff" ]; then
    /usr/bin/python3 -m pip install --quiet --root-user-action=ignore --target "$tools" ruff==0.17.8 ||
        echo "deps.sh: pip cannot get ruff; its gate will be skipped" >&2
fi

llhttp=$(dirname "$0")/llhttp.sh
if ! pkg-config --atleast-version=9.2.1 libllhttp && ! "$llhttp" >/dev/null &&
    ! "$llhttp" --fetch >/dev/null 2>&1; then
    # Most likely there are no package lists yet.
    $as_root apt-get update -qq
    "$llhttp" --fetch >/dev/null
fi
