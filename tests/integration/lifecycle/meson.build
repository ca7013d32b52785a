# Starts, stops and received snapshots.
lifecycle_busy = [files('busy_test.py'), etcd_exe, etcdutl_exe]
lifecycle_install = [files('install_test.py'), etcd_exe, etcdutl_exe]
process_tests += [
  ['lifecycle-busy', 'ordinary', lifecycle_busy + ['--stops=6', '--snapshots=1']],
  ['lifecycle-busy-long', 'release', lifecycle_busy + ['--stops=200', '--snapshots=50'], long_run],
  ['lifecycle-busy-long-plain', 'release', lifecycle_busy + ['--stops=200', '--snapshots=50'], long_plain_run],
  ['lifecycle-install', 'essential', lifecycle_install],
  ['lifecycle-install-one-thread', 'ordinary', lifecycle_install + ['--once'], {'fronts': 0}],
  ['lifecycle-install-threads', 'release', lifecycle_install, {'build': 'threads'}],
  ['lifecycle-given-up', 'release', [files('given_up_test.py'), etcd_exe, disk_fault], {'build': 'plain'}],
  ['lifecycle-forced', 'ordinary', [files('forced_test.py'), etcd_exe, etcdutl_exe]],
  ['lifecycle-upgrade', 'ordinary', [files('upgrade_test.py'), etcd_exe]],
]
