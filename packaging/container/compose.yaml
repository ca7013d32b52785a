# Three members on one host, for development. There is no TLS, so the ports are on loopback only.
x-member: &member
  image: localhost/coracle:latest
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]

x-settings: &settings
  ETCD_DATA_DIR: /var/lib/etcd/data
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  # Keeps out a web page whose name points at 127.0.0.1. A member in a container cannot tell by itself.
  ETCD_HOST_WHITELIST: localhost,127.0.0.1,host.docker.internal,etcd1,etcd2,etcd3

services:
  etcd1:
    <<: *member
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["etcd1:/var/lib/etcd"]
    environment:
      <<: *settings
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
  etcd2:
    <<: *member
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["etcd2:/var/lib/etcd"]
    environment:
      <<: *settings
      ETCD_NAME: etcd2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd2:2380
  etcd3:
    <<: *member
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["etcd3:/var/lib/etcd"]
    environment:
      <<: *settings
      ETCD_NAME: etcd3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd3:2380

volumes:
  etcd1:
  etcd2:
  etcd3:
