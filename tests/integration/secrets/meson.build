# No program prints, sends or leaves a secret.
process_tests += [
  ['secrets-at-work', 'essential', [files('markers_test.py'), etcd_exe, 'ordinary_work', 'a_plain_url_in_the_list',
    'a_proxy_with_the_systems_authorities', 'the_backups_password']],
  ['secrets-removal', 'ordinary', [files('removal_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, backup_exe, disk_fault]],
  # The sanitizers handle some signals, and forbid core files by themselves.
  ['secrets-crashes', 'ordinary', [files('markers_test.py'), etcd_exe, 'crashes'], {'build': 'plain'}],
]
# It starts very many programs, which is slow under sanitizers.
wrong_settings = [files('markers_test.py'), etcd_exe, 'wrong_settings_of_a_member', 'wrong_flags_of_the_tools',
  'wrong_settings_of_the_backup']
process_tests += [
  ['secrets-in-settings', 'ordinary', wrong_settings, {'build': 'plain'}],
  ['secrets-in-settings-sanitized', 'release', wrong_settings],
]
