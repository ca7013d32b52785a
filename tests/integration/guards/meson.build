# What keeps strangers out.
process_tests += [
  ['guards-callers', 'ordinary', [files('callers_test.py'), etcd_exe]],
  ['guards-http', 'ordinary', [files('http_test.py'), etcd_exe]],
  ['guards-listed-users', 'ordinary', [files('listed_users_test.py'), etcd_exe], {'build': 'plain', 'depends': [etcdctl_exe]}],
  ['guards-settings', 'ordinary', [files('settings_test.py'), etcd_exe], {'fronts': 0, 'depends': [etcdctl_exe]}],
  ['guards-strangers', 'essential', [files('strangers_test.py'), etcd_exe, proto_descriptor_set]],
  ['guards-web', 'ordinary', [files('web_test.py'), etcd_exe]],
]
