#!/bin/sh
# Builds what the playbooks need into dist/ansible, and prints the next steps.
#   scripts/ansible-kit.sh [--static | --rpm] [DEST [BUILD]]     BUILD: programs that are built already
# The package is a deb for Debian 12 and later, with --static a deb for Ubuntu too, or an RPM.
set -eu
cd "$(dirname "$0")/.."
. scripts/packages/common.sh
kind=
case ${1:-} in
--static | --rpm) kind=$1 && shift ;;
-*) fail "usage: $0 [--static | --rpm] [DEST [BUILD]]" ;;
esac
dest=$(realpath -m "${1:-dist/ansible}")
build=${2:-}

scripts/package-ansible.sh "$work/kit" >/dev/null # first, because it fails at once without Ansible
if [ -z "$build" ]; then
    if [ -n "$kind" ]; then build_static; else build_release; fi
fi
if [ "$kind" = --rpm ]; then
    scripts/package-rpm.sh "$work/kit" "$build" >/dev/null
else
    scripts/package-deb.sh ${kind:+"$kind"} "$work/kit" "$build" >/dev/null
fi
[ -n "$cross" ] || install -D -s -t "$work/kit/coracle-tools" "$build/src/cmd/etcdutl" "$build/src/cmd/etcd-backup"

# The playbooks refuse a folder with two versions, so the files of the last kit go.
mkdir -p "$dest"
[ ! -f "$dest/.kit" ] || (cd "$dest" && xargs rm -f <.kit)
(cd "$work/kit" && find . -type f) >"$dest/.kit"
cp -R "$work/kit/." "$dest"
[ -e "$dest/production.ini" ] || cat >"$dest/production.ini" <<END
[etcd]
#etcd1 ansible_host=192.168.0.11
#etcd2 ansible_host=192.168.0.12
#etcd3 ansible_host=192.168.0.13
END
cat <<END
Put your hosts into $dest/production.ini, and run:

    cd '$dest'
    ansible-galaxy collection install --force ./coracle-etcd-$version.tar.gz
    ansible-playbook -i production.ini coracle.etcd.deploy --check
    ansible-playbook -i production.ini coracle.etcd.deploy
END
