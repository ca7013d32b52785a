# What an operator uses around the store.
ops_compiler = cc.cmd_array()
if get_option('b_sanitize') != 'none'
  ops_compiler += '-fsanitize=' + get_option('b_sanitize')
endif
process_tests += [
  ['ops-backups', 'ordinary', [files('backups_test.py'), build_root], {'fronts': 0}],
  ['ops-copies', 'ordinary', [files('copies_test.py'), build_root], {'fronts': 0}],
  ['ops-completions', 'ordinary', [files('completions_test.py'), build_root, 'bash'], {'fronts': 0}],
  ['ops-completions-others', 'long-clients', [files('completions_test.py'), build_root, 'zsh', 'fish']],
  ['ops-messages', 'ordinary', [files('messages_test.py'), build_root], {'fronts': 2}],
  ['ops-problems', 'ordinary', [files('problems_test.py'), build_root, 'data']],
  ['ops-problems-browser', 'long-manual', [files('problems_test.py'), build_root, 'browser'], {'fronts': 0}],
  ['ops-status-page', 'ordinary', [files('status_page_test.py'), build_root]],
  ['ops-status-paths', 'ordinary', [files('status_paths_test.py'), build_root], {'fronts': 2}],
  ['ops-status-keys', 'long-large', [files('status_keys_test.py'), build_root, '1000000']],
  ['ops-status-unread', 'long-large', [files('status_unread_test.py'), build_root], {'build': 'plain'}],
  ['ops-library', 'ordinary', [files('library_test.py'), build_root, ops_compiler], {'depends': [libcoracle]}],
  ['ops-monitoring', 'essential', [files('monitoring_test.py'), build_root], {'fronts': 2}],
  ['ops-overload', 'ordinary', [files('overload_test.py'), build_root]],
  ['ops-overload-modest', 'long-twin', [files('overload_test.py'), build_root, 'modest'], {'build': 'plain', 'alone': true}],
  ['ops-monitoring-promtool', 'long-manual', [files('monitoring_test.py'), build_root, '--promtool']],
  ['ops-alerts', 'long-manual', [files('alerts_test.py'), build_root], {'build': 'plain'}],
  ['ops-arm64', 'long-packages', [files('arm64_test.py'), build_root], {'build': 'plain'}],
  ['ops-containers', 'long-packages', [files('containers_test.py'), build_root], {'build': 'plain'}],
  ['ops-repository', 'long-packages', [files('repository_test.py'), build_root],
    {'build': 'plain', 'depends': [libcoracle]}],
  ['ops-patroni-failover', 'long-clients', [files('patroni_failover_test.py'), build_root]],
]
