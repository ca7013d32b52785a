#!/bin/sh
# Prints the Python that .python-version names, and fails if there is none.
#
#   --fetch    if the machine has none, puts conda-forge's into .deps/python. Debian's is older, and
#              py-rattler is the one client of conda-forge that pip can install.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
version=$(cat "$root/.python-version")
own=$root/.deps/python

# Debian leaves ensurepip out of a Python until its package for venv is installed.
for python in python3 "python$version" "$own/bin/python3"; do
    if "$python" -c "import ensurepip, sys; sys.exit('%d.%d' % sys.version_info[:2] != '$version')" 2>/dev/null; then
        echo "$python"
        exit
    fi
done
if [ "${1:-}" != --fetch ]; then
    echo "Coracle's tests and tools need Python $version; scripts/deps.sh --python installs it." >&2
    exit 1
fi

echo "deps.sh: installing from conda-forge, into .deps/python: python $version" >&2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
python3 -m venv "$work"
"$work/bin/pip" install --quiet --disable-pip-version-check py-rattler==0.30.2 >&2
rm -rf "$own"
"$work/bin/python" - "$version" "$own" "$work/cache" >&2 <<'END'
import asyncio, os, pathlib, sys
import rattler

async def install(version, prefix, cache):
    records = await rattler.solve(["conda-forge"], [f"python {version}.*", "pip"],
                                  virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, prefix, cache_dir=pathlib.Path(cache), show_progress=False)

asyncio.run(install(*sys.argv[1:]))
os._exit(0)  # rattler's threads can abort an orderly exit
END
"$0"
