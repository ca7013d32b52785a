# The same calls and files for etcd 3.7 and for Coracle.
wal_tool = executable('wal_tool', 'wal_tool.c', dependencies: [wal_dep])
canonical_tool = executable('canonical_tool', 'canonical_tool.c', dependencies: [state_dep])
certificates_tool = executable('certificates_tool', 'certificates_tool.c',
  dependencies: [tls_dep, credentials_dep])
settings_tool = executable('settings_tool', 'settings_tool.c', dependencies: [server_dep])
process_tests += [
  ['compare-certificates', 'ordinary', [files('certificates_test.py'), certificates_tool, '--chains', '100',
    '--files', '80']],
  ['compare-raft', 'ordinary', [files('raft_test.py'), transcripts_exe]],
  ['compare-wal', 'ordinary', [files('wal_test.py'), wal_tool]],
  ['compare-canonical-3.7', 'ordinary', [files('canonical_test.py'), canonical_tool, '3.7']],
  ['compare-canonical-3.6', 'release', [files('canonical_test.py'), canonical_tool, '3.6']],
  ['compare-settings', 'ordinary', [files('settings_test.py'), settings_tool]],
  ['compare-preflight', 'ordinary', [files('preflight_test.py'), etcd_exe]],
  ['compare-preflight-releases', 'release', [files('preflight_test.py'), etcd_exe, '--earlier', '8ee299e', '14e6a3c']],
  ['compare-starts', 'ordinary', [files('starts_test.py'), etcd_exe, etcdctl_exe]],
  ['compare-starts-older', 'release', [files('starts_test.py'), etcd_exe, etcdctl_exe, '--starts', '0',
    '--endpoints', '0', '--older', '3.5.1', '3.5', '3.6', '3.7']],
  ['compare-starts-3.3', 'release', [files('starts_test.py'), etcd_exe, etcdctl_exe, '--starts', '0',
    '--endpoints', '0', '--takeovers', '120', '--older', '3.3']],
  ['compare-ctl', 'release', [files('ctl_test.py'), etcdctl_exe, files('../../integration/ctl/compare_test.py')]],
  ['compare-ctl-streams', 'release', [files('ctl_test.py'), etcdctl_exe,
    files('../../integration/ctl/streams_test.py')]],
  ['compare-members', 'ordinary', [files('members_test.py'), etcd_exe,
    files('../../integration/members/compare_test.py')], {'fronts': 0}],
  ['compare-peer-port', 'ordinary', [files('peer_port_test.py'), etcd_exe]],
  ['compare-watch', 'ordinary', [files('watch_test.py'), etcd_exe]],
  ['compare-frames', 'ordinary', [files('frames_test.py'), etcd_exe, etcdutl_exe], {'fronts': 2}],
  ['compare-websocket', 'ordinary', [files('websocket_test.py'), etcd_exe, etcdutl_exe]],
  ['compare-open-body', 'ordinary', [files('open_body_test.py'), etcd_exe, etcdutl_exe]],
  ['compare-kv', 'essential', [files('kv_test.py'), etcd_exe, '--calls', '3000']],
  ['compare-services', 'ordinary', [files('services_test.py'), etcd_exe, proto_descriptor_set, '--calls',
    '600']],
  ['compare-snapshot', 'ordinary', [files('../../integration/snapshot/tools_test.py'), etcd_exe, etcdctl_exe,
    etcdutl_exe, '--go'], {'build': 'plain'}],
]
