# Three services that name each other. Virtual addresses would need IPVS in the kernel.
version: "3.8"
x-member: &member
  image: ${IMAGE}
  networks: [members]
  deploy: {endpoint_mode: dnsrr}
  environment:
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380
services:
  a:
    <<: *member
    volumes: ["data-a:/var/lib/etcd"]
    command: etcd --name a --initial-advertise-peer-urls http://a:2380 --advertise-client-urls http://a:2379
  b:
    <<: *member
    volumes: ["data-b:/var/lib/etcd"]
    command: etcd --name b --initial-advertise-peer-urls http://b:2380 --advertise-client-urls http://b:2379
  c:
    <<: *member
    volumes: ["data-c:/var/lib/etcd"]
    command: etcd --name c --initial-advertise-peer-urls http://c:2380 --advertise-client-urls http://c:2379
volumes: {data-a: {}, data-b: {}, data-c: {}}
networks:
  members: {external: true}
