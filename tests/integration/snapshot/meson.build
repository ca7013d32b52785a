# Snapshots: for clients, in files, and between members.
process_tests += [
  ['snapshot-stream', 'essential', [files('stream_test.py'), etcd_exe], {'fronts': 32}],
  ['snapshot-stall', 'release', [files('stream_test.py'), etcd_exe, '--stall'], {'build': 'plain', 'fronts': 32}],
  ['snapshot-tools', 'ordinary', [files('tools_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe]],
  ['snapshot-files', 'ordinary', [files('files_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe], {'fronts': 0}],
  ['snapshot-damage', 'ordinary', [files('damage_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--files', '60',
    '--kills', '20']],
  ['snapshot-damage-long', 'search', [files('damage_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--files', '1000',
    '--kills', '200'], long_plain_run],
  ['snapshot-large', 'release', [files('large_test.py'), etcd_exe, etcdctl_exe, bench_exe, '--keys', '1000000'],
    {'build': 'plain', 'alone': true, 'fronts': 3}],
  ['snapshot-no-room', 'release', [files('no_room_test.py'), etcd_exe], {'build': 'plain'}],
  ['snapshot-transfer', 'ordinary', [files('transfer_test.py'), etcd_exe, bench_exe, disk_fault, '--quick']],
  ['snapshot-transfer-kills', 'release', [files('transfer_test.py'), etcd_exe, bench_exe, disk_fault],
    {'build': 'plain'}],
]
