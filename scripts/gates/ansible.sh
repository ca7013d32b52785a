#!/bin/sh
# The gates for our Ansible collection, or for the one that is named. Exit status 77: the tool cannot be had.
#   scripts/gates/ansible.sh load [FOLDER]   the machine's Ansible loads each playbook and each file of tasks
#   scripts/gates/ansible.sh lint [FOLDER]   ansible-lint, with a recent Ansible
set -eu
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
collection=$work/ansible_collections/coracle/etcd
mkdir -p "$collection"
cp -R "${2:-packaging/ansible}/." "$collection"

# Ansible refuses other encodings, and streams that do not block.
in_collection() { # [VARIABLE=VALUE...] command...
    env -C "$collection" HOME="$work" LC_ALL=C.UTF-8 ANSIBLE_COLLECTIONS_PATH="$work" "$@" </dev/null >"$work/log" 2>&1 ||
        { cat "$work/log" && exit 1; }
}

case ${1:-} in
load)
    command -v ansible-playbook >/dev/null || { echo "ansible-core is not installed" && exit 77; }
    # A playbook reads an included file only when a run gets there.
    find "$collection/playbooks/tasks" -name '*.yml' -printf '- {hosts: all, tasks: [import_tasks: "%p"]}\n' \
        >"$collection/playbooks/all_tasks.yml"
    in_collection ansible-playbook --syntax-check -i localhost, "$collection"/playbooks/*.yml
    ;;
lint)
    tools=$(scripts/python scripts/gates/tool.py ansible)
    in_collection PYTHONPATH="$tools" PATH="$tools/bin:/usr/bin:/bin" ansible-lint --offline --strict --nocolor
    ! grep ' 0 files' "$work/log" || exit 1
    ;;
*)
    echo "usage: scripts/gates/ansible.sh load|lint [FOLDER]" >&2
    exit 2
    ;;
esac
