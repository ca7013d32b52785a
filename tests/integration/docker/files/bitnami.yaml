# Relies on the image's defaults, and on its bash.
services:
  etcd:
    image: ${IMAGE}
    ports: ["127.0.0.1:3004:2379"]
    volumes: ["data:/bitnami/etcd"]
    environment: [ALLOW_NONE_AUTHENTICATION=yes, BITNAMI_DEBUG=true, ETCD_ON_K8S=no]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/2379"], interval: 3s, retries: 100}
volumes:
  data:
