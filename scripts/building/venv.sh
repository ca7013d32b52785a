#!/bin/sh
# Installs tests/requirements.txt into .deps/venv. A second run needs no network.
set -eu
cd "$(dirname "$0")/../.."
venv=.deps/venv
python=$(scripts/building/python.sh)
wanted=$("$python" -VV && pwd -P && cat tests/requirements.txt scripts/building/etcd3_stubs.py)
[ "$wanted" != "$(cat $venv/made-for 2>/dev/null)" ] || exit 0
echo "deps.sh: installing with pip, into $venv: tests/requirements.txt"
"$python" -m venv --clear $venv
$venv/bin/python -m pip install --quiet --disable-pip-version-check --requirement tests/requirements.txt
PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION=python $venv/bin/python -B -W ignore scripts/building/etcd3_stubs.py
echo "$wanted" >$venv/made-for
