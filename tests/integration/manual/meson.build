# The manual: its pages, and its commands as a reader types them.
process_tests += [
  ['manual-pages', 'essential', [files('pages_test.py'), etcd_exe, etcdctl_exe]],
  ['manual-programs', 'ordinary', [files('programs_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe]],
  ['manual-site', 'release', [files('site_test.py')], {'build': 'plain'}],
  ['manual-drills', 'release', [files('drills_test.py'), build_root, clock_shift], {'build': 'plain'}],
  ['manual-guides', 'release', [files('guides_test.py'), build_root], {'build': 'plain'}],
  ['manual-recovery', 'release', [files('recovery_test.py'), build_root], {'build': 'plain'}],
  ['manual-lost-site', 'release', [files('lost_site_test.py'), build_root], {'build': 'plain'}],
  ['manual-standby', 'release', [files('standby_test.py'), build_root, fault_switch], {'build': 'plain', 'timeout': 900}],
  ['manual-plain-cluster', 'release', [files('plain_cluster_test.py'), build_root], {'build': 'plain'}],
  ['manual-first-hours', 'release', [files('first_hours_test.py')], {'build': 'plain', 'timeout': 2700, 'fronts': 32}],
]
