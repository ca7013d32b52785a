test('manual-pages', debian_python, args: [files('pages.py'), etcd_exe, etcdctl_exe],
  suite: 'integration', timeout: 120)
foreach name, more : {'drills': [clock_shift], 'guides': []}
  test('manual-' + name, debian_python,
    args: [files(name + '.py'), meson.project_build_root()] + more, suite: 'long',
    is_parallel: false, timeout: 1800, depends: [etcd_exe, etcdctl_exe, etcdutl_exe])
endforeach
test('manual-first-hours', debian_python, args: files('first_hours.py'), suite: 'long',
  is_parallel: false, timeout: 7200)
