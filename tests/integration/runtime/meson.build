# The running member: its start, settings, resources, log and stop.
process_tests += [
  ['runtime-stop', 'essential', [files('stop_test.py'), etcd_exe, disk_fault]],
  ['runtime-settings', 'ordinary', [files('settings_test.py'), etcd_exe], {'fronts': 0}],
  ['runtime-addresses', 'ordinary', [files('addresses_test.py'), etcd_exe, etcdctl_exe]],
  ['runtime-image', 'release', [files('image_test.py'), etcd_exe, etcdutl_exe], {'build': 'plain', 'fronts': 3}],
  ['runtime-kernel', 'release', [files('kernel_test.py'), build_root], {'build': 'plain', 'timeout': 900, 'fronts': 3}],
  ['runtime-options', 'ordinary', [files('options_test.py'), etcd_exe]],
  ['runtime-descriptors', 'ordinary', [files('descriptors_test.py'), etcd_exe], {'fronts': 2}],
  ['runtime-old-kernel', 'ordinary', [files('old_kernel_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe],
    {'build': 'plain'}],
  ['runtime-old-systemd', 'ordinary', [files('old_kernel_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--unit',
    files('../../../packaging/systemd/etcd.service')], {'build': 'plain'}],
  ['runtime-idle', 'ordinary', [files('idle_test.py'), etcd_exe], {'build': 'plain', 'fronts': 0}],
  ['runtime-disk', 'release', [files('disk_test.py'), etcd_exe, disk_fault]],
  ['runtime-logs', 'release', [files('logs_test.py'), etcd_exe, disk_fault]],
  ['runtime-clients', 'release', [files('clients_test.py'), etcd_exe], {'build': 'plain', 'fronts': 3}],
  ['runtime-catchup', 'release', [files('catchup_test.py'), etcd_exe], {'build': 'plain', 'fronts': 3}],
]
