# Users and roles as clients and tools see them.
process_tests += [
  ['login-audit', 'ordinary', [files('audit_test.py'), etcd_exe, proto_descriptor_set]],
  ['login-matrix', 'ordinary', [files('matrix_test.py'), etcd_exe, proto_descriptor_set]],
  ['login-recipes', 'ordinary', [files('recipes_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe], {'fronts': 0}],
  ['login-side-by-side', 'essential', [files('side_by_side_test.py'), etcd_exe, proto_descriptor_set]],
  ['login-side-by-side-long', 'search', [files('side_by_side_test.py'), etcd_exe, proto_descriptor_set, '--seed=2',
    '--requests=100000'], long_run],
  ['login-ctl', 'ordinary', [files('ctl_test.py'), etcdctl_exe, etcd_exe, etcdutl_exe]],
  ['login-ctl-etcd', 'release', [files('ctl_test.py'), etcdctl_exe]],
  ['login-jwt-exchange', 'release', [files('jwt_exchange_test.py'), etcd_exe, proto_descriptor_set]],
  ['login-v2-users', 'ordinary', [files('v2_users_test.py'), etcdctl_exe, etcd_exe]],
  ['login-v2-users-etcd', 'release', [files('v2_users_test.py'), etcdctl_exe]],
]
