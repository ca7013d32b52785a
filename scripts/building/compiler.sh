#!/bin/sh
# Knows which compilers can build Coracle. If none can, it says so and fails.
#
#   compiler.sh                 prints $CC, or without it the first of this machine's compilers that can
#   compiler.sh COMMAND...      prints that compiler, if it can
#   compiler.sh --gcc [...]     the same, but accepts only GCC, which CI tests and which builds releases
set -eu
gcc=16 clang=22
wanted="GCC $gcc or later, or clang $clang or later"
condition="__clang_major__ >= $clang || __GNUC__ >= $gcc" # clang calls itself GCC 4
if [ "${1:-}" = --gcc ]; then
    wanted="GCC $gcc or later" condition="__GNUC__ >= $gcc"
    shift
fi

accept() { # command...
    printf '#if !(%s)\n#error\n#endif\n' "$condition" | "$@" -E - >/dev/null 2>&1 || return 0
    echo "$*"
    exit 0
}

# shellcheck disable=SC2086 # CC may hold options
[ $# -gt 0 ] || set -- ${CC:-}
if [ $# -gt 0 ]; then
    accept "$@"
else
    for name in cc gcc-$gcc gcc clang-$clang clang; do
        accept "$name"
    done
    set -- cc
fi
found=$("$@" --version 2>/dev/null | head -n 1)
echo "Coracle needs $wanted, but $* is ${found:-missing}." >&2
exit 1
