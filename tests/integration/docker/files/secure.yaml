# Client certificates, another port, and no folder to write to except the volume.
services:
  etcd:
    image: ${IMAGE}
    read_only: true
    cap_drop: [ALL]
    ports: ["127.0.0.1:3001:4001"]
    volumes: ["data:/data", "./tls:/tls:ro"]
    command: >
      /usr/local/bin/etcd --data-dir /data
      --listen-client-urls https://0.0.0.0:4001 --advertise-client-urls https://etcd:4001
      --cert-file /tls/member.crt --key-file /tls/member.key --trusted-ca-file /tls/ca.crt --client-cert-auth
volumes:
  data:
