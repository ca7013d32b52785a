# Discovery, the gateway and the gRPC proxy.
foreach name : ['discovery', 'srv', 'gateway', 'grpc_calls', 'grpc_watch', 'secure']
  test('proxy-' + name.replace('_', '-'), debian_python, args: [files(name + '.py'), etcd_exe],
    suite: 'integration', timeout: 300, depends: [etcd_exe, etcdctl_exe])
endforeach
