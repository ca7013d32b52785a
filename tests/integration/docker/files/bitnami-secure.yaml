services:
  etcd:
    image: ${IMAGE}
    read_only: true
    ports: ["127.0.0.1:3005:2379"]
    volumes: ["data:/bitnami/etcd/data", "./tls:/tls:ro"]
    secrets: [password]
    environment:
      ETCD_ROOT_PASSWORD_FILE: /run/secrets/password
      ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: https://localhost:2379
      ETCD_CERT_FILE: /tls/member.crt
      ETCD_KEY_FILE: /tls/member.key
      ETCD_TRUSTED_CA_FILE: /tls/ca.crt
      ETCD_CLIENT_CERT_AUTH: "true"
      ETCD_EXTRA_AUTH_FLAGS: --cert /tls/app.crt --key /tls/app.key
    healthcheck: {test: /opt/bitnami/scripts/etcd/healthcheck.sh, interval: 3s, retries: 100}
volumes:
  data:
secrets:
  password: {file: password}
