# For etcd up to 3.5.6, with the default data directory. working_dir is the edit that the manual asks for.
services:
  etcd:
    image: ${IMAGE}
    working_dir: /
    ports: ["127.0.0.1:3003:2379"]
    volumes: ["data:/default.etcd"]
    command: etcd -listen-client-urls http://0.0.0.0:2379 -advertise-client-urls http://etcd:2379
volumes:
  data:
