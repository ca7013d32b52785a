#!/bin/sh
# `meson setup`, with a compiler that can build Coracle even if `cc` is too old. CC overrides the choice.
#   scripts/configure.sh FOLDER [OPTION...]
set -eu
compiler=$("$(dirname "$0")/building/compiler.sh")
if [ -z "${CC:-}" ] && [ "$compiler" != cc ]; then
    export CC="$compiler"
    ! command -v ccache >/dev/null || CC="ccache $CC" # Meson adds it only to its default compiler
fi
exec meson setup "$@"
