# TLS for clients and between members.
process_tests += [
  ['tls-clusters', 'essential', [files('clusters_test.py'), etcd_exe], {'fronts': 2}],
  ['tls-crowds', 'ordinary', [files('crowds_test.py'), etcd_exe]],
  ['tls-crowds-memory', 'ordinary', [files('crowds_test.py'), etcd_exe, 'silent_and_slow'], {'build': 'plain'}],
  ['tls-habits', 'ordinary', [files('habits_test.py'), etcd_exe, 'pings_without_calls', 'uploads_that_expire',
    'keepalive_behind_a_full_socket', 'json_on_a_quiet_thread', 'requests_that_wait_for_their_client']],
  ['tls-reloading', 'ordinary', [files('reloading_test.py'), etcd_exe], {'fronts': 4}],
  ['tls-settings', 'ordinary', [files('settings_test.py'), etcd_exe], {'fronts': 0}],
  ['tls-surroundings', 'ordinary', [files('surroundings_test.py'), etcd_exe], {'fronts': 2}],
  ['tls-tools', 'ordinary', [files('tools_test.py'), etcd_exe], {'fronts': 1}],
  ['tls-verification', 'ordinary', [files('verification_test.py'), etcd_exe], {'fronts': 2}],
  ['tls-habits-large', 'long-large', [files('habits_test.py'), etcd_exe, 'unread_json',
    'events_behind_a_full_socket', 'lock_expires_behind_a_full_socket']],
  ['tls-newest-libraries', 'long-packages', [files('newest_libraries_test.py')], {'build': 'plain'}],
  ['tls-guide', 'long-manual', [files('guide_test.py'), etcd_exe]],
  ['tls-mutations', 'long-seeds', [files('crowds_test.py'), etcd_exe, 'mutations'],
    {'env': {'MUTATIONS': '100000', 'SEED': '2'}}],
  ['tls-mutations-memory', 'long-seeds', [files('crowds_test.py'), etcd_exe, 'mutations'],
    {'build': 'plain', 'env': {'MUTATIONS': '100000', 'SEED': '3'}}],
  # The main cases of other tests again, over TLS.
  ['tls-kv-history', 'ordinary', [files('over_tls.py'), etcdutl_exe, files('../kv/history_test.py'), etcd_exe,
    '--seed', '3', '--calls', '500']],
  ['tls-lease-history', 'long-clients', [files('over_tls.py'), etcdutl_exe, files('../lease/history_test.py'),
    etcd_exe, '--seed', '3', '--calls', '1000']],
  ['tls-watch-history', 'long-clients', [files('over_tls.py'), etcdutl_exe, files('../watch/history_test.py'),
    etcd_exe, '--seed', '3', '--rounds', '5']],
  ['tls-chaos', 'long-faults', [files('over_tls.py'), etcdutl_exe, files('../faults/chaos_test.py'), etcd_exe,
    '--rounds', '5']],
  ['tls-members', 'long-faults', [files('over_tls.py'), etcdutl_exe, files('../members/changes_test.py'), etcd_exe,
    'joins_by_snapshot', 'debians_cluster']],
  ['tls-mixed-joining', 'long-versions', [files('over_tls.py'), etcdutl_exe, files('joining_test.py'), etcd_exe]],
]
foreach version, _ : etcd_tiers
  process_tests += [
    ['tls-mixed-snapshots-' + version, 'long-versions', [files('over_tls.py'), etcdutl_exe,
      files('../../interop/mixed/snapshots_test.py'), etcd_exe, bench_exe, version]],
  ]
endforeach
