# What an operator uses around the store.
ops_compiler = cc.cmd_array()
if get_option('b_sanitize') != 'none'
  ops_compiler += '-fsanitize=' + get_option('b_sanitize')
endif
process_tests += [
  ['ops-backups', 'ordinary', [files('backups_test.py'), build_root], {'fronts': 0}],
  ['ops-copies', 'ordinary', [files('copies_test.py'), build_root], {'fronts': 0}],
  ['ops-completions', 'ordinary', [files('completions_test.py'), build_root, 'bash'], {'fronts': 0}],
  ['ops-completions-others', 'release', [files('completions_test.py'), build_root, 'zsh', 'fish']],
  ['ops-messages', 'ordinary', [files('messages_test.py'), build_root]],
  ['ops-problems', 'ordinary', [files('problems_test.py'), build_root, 'data']],
  ['ops-problems-browser', 'release', [files('problems_test.py'), build_root, 'browser'], {'fronts': 0}],
  ['ops-status-page', 'ordinary', [files('status_page_test.py'), build_root]],
  ['ops-dashboard', 'ordinary', [files('dashboard_test.py'), build_root]],
  ['ops-status-difference', 'ordinary', [files('status_difference_test.py'), build_root]],
  ['ops-status-live', 'ordinary', [files('status_live_test.py'), build_root]],
  ['ops-status-restore', 'ordinary', [files('status_restore_test.py'), build_root]],
  ['ops-status-firefox', 'release', [files('status_live_test.py'), build_root, 'firefox']],
  ['ops-status-paths', 'ordinary', [files('status_paths_test.py'), build_root]],
  ['ops-status-keys', 'release', [files('status_keys_test.py'), build_root, '1000000']],
  ['ops-status-unread', 'release', [files('status_unread_test.py'), build_root], {'build': 'plain', 'fronts': 32}],
  ['ops-library', 'ordinary', [files('library_test.py'), build_root, ops_compiler], {'depends': [libcoracle]}],
  ['ops-monitoring', 'essential', [files('monitoring_test.py'), build_root]],
  ['ops-overload', 'ordinary', [files('overload_test.py'), build_root], {'fronts': 32}],
  ['ops-overload-bulk', 'ordinary', [files('overload_test.py'), build_root, 'bulk']],
  ['ops-overload-modest', 'release', [files('overload_test.py'), build_root, 'modest'],
    {'build': 'plain', 'alone': true, 'fronts': 32}],
  ['ops-monitoring-promtool', 'release', [files('monitoring_test.py'), build_root, '--promtool']],
  ['ops-alerts', 'release', [files('alerts_test.py'), build_root], {'build': 'plain', 'fronts': 3}],
  ['ops-arm64', 'release', [files('arm64_test.py'), build_root], {'build': 'plain', 'fronts': 3}],
  ['ops-containers', 'release', [files('containers_test.py'), build_root], {'build': 'plain'}],
  ['ops-repository', 'release', [files('repository_test.py'), build_root],
    {'build': 'plain', 'depends': [libcoracle]}],
  ['ops-patroni-failover', 'release', [files('patroni_failover_test.py'), build_root]],
]
