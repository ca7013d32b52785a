# Discovery, the gateway and the gRPC proxy.
process_tests += [
  ['proxy-queue', 'release', [files('queue_test.py'), etcd_exe], {'build': 'plain'}],
  ['proxy-discovery', 'ordinary', [files('discovery_test.py'), etcd_exe]],
  ['proxy-srv', 'ordinary', [files('srv_test.py'), etcd_exe], {'fronts': 0}],
  ['proxy-gateway', 'ordinary', [files('gateway_test.py'), etcd_exe]],
  ['proxy-grpc-calls', 'essential', [files('grpc_calls_test.py'), etcd_exe]],
  ['proxy-grpc-watch', 'ordinary', [files('grpc_watch_test.py'), etcd_exe]],
  ['proxy-grpc-watch-long', 'release', [files('grpc_watch_test.py'), etcd_exe, 'promises', 'slow_and_compacted',
    'long_churn']],
  ['proxy-grpc-calls-memory', 'ordinary', [files('grpc_calls_test.py'), etcd_exe, 'slow_client'], {'build': 'plain'}],
  ['proxy-grpc-watch-memory', 'ordinary', [files('grpc_watch_test.py'), etcd_exe, 'slow_watchers'], {'build': 'plain'}],
  ['proxy-secure', 'ordinary', [files('secure_test.py'), etcd_exe]],
]
