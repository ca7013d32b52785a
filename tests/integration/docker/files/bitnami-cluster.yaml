# Three members with a password. The third has its own command.
x-member: &member
  image: ${IMAGE}
  secrets: [password]
  healthcheck: {test: /opt/bitnami/scripts/etcd/healthcheck.sh, interval: 5s, retries: 100}
x-settings: &settings
  ETCD_ROOT_PASSWORD_FILE: /run/secrets/password
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380
services:
  a:
    <<: *member
    ports: ["127.0.0.1:3006:2379"]
    volumes: ["data-a:/bitnami/etcd"]
    environment: {<<: *settings, ETCD_NAME: a, ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://a:2380"}
  b:
    <<: *member
    ports: ["127.0.0.1:3007:2379"]
    volumes: ["data-b:/bitnami/etcd"]
    environment: {<<: *settings, ETCD_NAME: b, ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://b:2380"}
  c:
    <<: *member
    ports: ["127.0.0.1:3008:2379"]
    volumes: ["data-c:/bitnami/etcd"]
    environment: {<<: *settings, ETCD_NAME: c, ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://c:2380"}
    command: [bash, -c, "etcd --listen-client-urls http://0.0.0.0:2379"]
volumes: {data-a: {}, data-b: {}, data-c: {}}
secrets:
  password: {file: password}
