# Snapshots: for clients, in files, and between members.
process_tests += [
  ['snapshot-stream', 'essential', [files('stream_test.py'), etcd_exe]],
  ['snapshot-stall', 'long-large', [files('stream_test.py'), etcd_exe, '--stall'], {'build': 'plain'}],
  ['snapshot-tools', 'ordinary', [files('tools_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe], {'fronts': 2}],
  ['snapshot-files', 'ordinary', [files('files_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe], {'fronts': 0}],
  ['snapshot-damage', 'ordinary', [files('damage_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--files', '60',
    '--kills', '20'], {'fronts': 1}],
  ['snapshot-damage-1000', 'long-crashes', [files('damage_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--files',
    '1000', '--kills', '200'], {'build': 'plain'}],
  ['snapshot-large', 'long-large', [files('large_test.py'), etcd_exe, etcdctl_exe, bench_exe, '--keys', '1000000'],
    {'build': 'plain', 'alone': true}],
  ['snapshot-no-room', 'long-large', [files('no_room_test.py'), etcd_exe], {'build': 'plain'}],
  ['snapshot-transfer', 'ordinary', [files('transfer_test.py'), etcd_exe, bench_exe, disk_fault, '--quick']],
  ['snapshot-transfer-kills', 'long-kills', [files('transfer_test.py'), etcd_exe, bench_exe, disk_fault],
    {'build': 'plain'}],
]
