#!/bin/bash
# Runs a command beside a Docker engine of its own, inside namespaces.
#   engine.sh FOLDER COMMAND...
# No link leads out of the engine's network, and all its processes end with the command. engine.py sets
# PATH, DOCKER_HOST and COMPOSE.
set -euo pipefail
# shellcheck source=tests/harness/container_host.sh
. "$(dirname "$(realpath "$0")")/../../harness/container_host.sh"
enter_namespaces "$@"

hostname engine
ip link set lo up
rm -rf /etc/resolv.conf /etc/hosts /etc/docker
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
echo '127.0.0.1 localhost engine' >/etc/hosts
mkdir -p /run/bin ~/.docker/cli-plugins
ln -s "$(command -v iptables-legacy)" /run/bin/iptables
ln -s "$COMPOSE" ~/.docker/cli-plugins

# --dns replaces the public name servers that Docker would fall back to. With `container`, Docker loads no
# AppArmor profile into the machine's kernel.
PATH=/run/bin:$PATH DOCKER_SERVICE_PREFER_OFFLINE_IMAGE=1 container=test \
    dockerd --host "$DOCKER_HOST" --dns 127.0.0.1 --exec-opt native.cgroupdriver=cgroupfs &>/var/log/docker.log &
until docker version &>/dev/null; do
    kill -0 $! || { tail -n 30 /var/log/docker.log && exit 1; }
    sleep 0.5
done
"${@:2}"
