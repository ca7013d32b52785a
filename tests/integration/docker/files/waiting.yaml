# The client asks once, as soon as `a` is healthy. Both members start late, and `b` later.
x-member: &member
  image: ${IMAGE}
  healthcheck: {interval: 1s}
  command:
    - sh
    - -c
    - >
      sleep $$DELAY; exec etcd --initial-cluster a=http://a:2380,b=http://b:2380
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$$ETCD_NAME:2380
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$$ETCD_NAME:2379
services:
  a: {<<: *member, environment: {ETCD_NAME: a, DELAY: 4}}
  b: {<<: *member, environment: {ETCD_NAME: b, DELAY: 45}}
  client:
    image: ${IMAGE}
    depends_on: {a: {condition: service_healthy}}
    command: etcdctl --endpoints a:2379 put key value
