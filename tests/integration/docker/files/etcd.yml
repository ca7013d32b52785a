data-dir: /data
listen-client-urls: http://0.0.0.0:4001
advertise-client-urls: http://etcd:4001
