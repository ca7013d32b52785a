# The manual: its pages, and its commands as a reader types them.
process_tests += [
  ['manual-pages', 'essential', [files('pages_test.py'), etcd_exe, etcdctl_exe]],
  ['manual-site', 'long-manual', [files('site_test.py')], {'build': 'plain'}],
  ['manual-drills', 'long-manual', [files('drills_test.py'), build_root, clock_shift],
    {'build': 'plain', 'alone': true}],
  ['manual-guides', 'long-manual', [files('guides_test.py'), build_root], {'build': 'plain', 'alone': true}],
  ['manual-recovery', 'long-manual', [files('recovery_test.py'), build_root], {'build': 'plain', 'alone': true}],
  ['manual-lost-site', 'long-manual', [files('lost_site_test.py'), build_root], {'build': 'plain', 'alone': true}],
  ['manual-plain-cluster', 'long-manual', [files('plain_cluster_test.py'), build_root],
    {'build': 'plain', 'alone': true}],
  ['manual-first-hours', 'long-manual', [files('first_hours_test.py')],
    {'build': 'plain', 'alone': true, 'timeout': 7200}],
]
