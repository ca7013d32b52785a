# Authentication in the server.
foreach name, args : {
  'auth-advisories': [files('advisories.py'), etcd_exe],
  'auth-certificates': [files('certificates.py'), etcd_exe],
  'auth-revocation': [files('revocation.py'), etcd_exe],
  'auth-starting': [files('starting.py'), etcd_exe],
  'auth-repair': [files('upgrade.py'), 'restored', etcd_exe, etcdutl_exe],
}
  test(name, debian_python, args: args, suite: 'integration', timeout: 300)
endforeach

test('auth-upgrade', debian_python, args: [files('upgrade.py'), 'rolling', etcd_exe], suite: 'long',
  timeout: 1800)
foreach version, suite : {'3.4': 'interop', '3.5': 'long', '3.6': 'long', '3.7': 'interop'}
  test('auth-with-etcd-' + version, debian_python, suite: suite, timeout: 1200,
    args: [files('with_etcd.py'), etcd_exe, etcdutl_exe, meson.project_build_root() / 'tests/interop', version])
endforeach
