operating_programs = [etcd_exe, etcdctl_exe, etcdutl_exe]
foreach name : ['calls', 'logs', 'profiles', 'traces']
  test('operating-' + name, debian_python, args: [files(name + '.py'), etcd_exe],
    suite: 'integration', timeout: 300, depends: operating_programs)
endforeach
# Go compiles its pprof at the first use, which takes a while.
test('operating-go-pprof', debian_python, args: [files('profiles.py'), etcd_exe, 'heap'],
  env: {'WITH_GO_PPROF': '1'}, suite: 'long', timeout: 900, depends: operating_programs)
