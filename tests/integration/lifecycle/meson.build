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
# auth-upgrade begins with cedb421. Every run takes the oldest of these, and 6631ab3, which has no set in tests/data.
foreach commit : ['8ee299e', '14e6a3c', 'b46ba1e', '6631ab3', '9ad6997', '8e56dcf', '8dfdf80', '3c01424']
  process_tests += [['lifecycle-upgrade-' + commit, 'release', [files('upgrade_test.py'), etcd_exe, commit],
    {'rotates': commit not in ['8ee299e', '6631ab3']}]]
endforeach
