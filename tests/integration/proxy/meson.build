# Discovery, the gateway and the gRPC proxy.
foreach name : ['discovery', 'srv', 'gateway', 'grpc_calls', 'grpc_watch', 'secure']
  test('proxy-' + name.replace('_', '-'), debian_python, args: [files(name + '.py'), etcd_exe],
    suite: 'integration', timeout: 600, depends: [etcd_exe, etcdctl_exe])
endforeach
test('proxy-grpc-watch-long', debian_python, suite: 'long', is_parallel: false, timeout: 900,
  args: [files('grpc_watch.py'), etcd_exe, 'promises', 'slow_and_compacted', 'long_churn'],
  depends: [etcd_exe])
