# A member with a configuration file behind both proxies, and a container that only runs a client.
services:
  etcd:
    image: ${IMAGE}
    init: true
    volumes: ["data:/data", "./etcd.yml:/etcd.yml:ro"]
    entrypoint: [etcd, --config-file, /etcd.yml]
  proxy:
    image: ${IMAGE}
    user: "65532"
    depends_on: [etcd]
    command: etcd grpc-proxy start --endpoints etcd:4001 --listen-addr 0.0.0.0:23790
  gateway:
    image: ${IMAGE}
    depends_on: [proxy]
    ports: ["127.0.0.1:3002:23791"]
    command: etcd gateway start --endpoints proxy:23790 --listen-addr 0.0.0.0:23791 --retry-delay 1s
  watcher:
    image: ${IMAGE}
    init: true
    depends_on: [etcd]
    command: etcdctl --endpoints etcd:4001 --dial-timeout 1m watch key
volumes:
  data:
