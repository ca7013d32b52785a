tls_programs = [etcd_exe, etcdctl_exe, etcdutl_exe]
foreach name : ['settings', 'verification']
  test('tls-' + name, debian_python, args: [files(name + '.py'), etcd_exe], suite: 'integration',
    timeout: 300, depends: tls_programs)
endforeach
