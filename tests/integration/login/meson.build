# Users and roles as clients and tools see them. Tests that compare with etcd 3.7 may have to build it.
login_args = [etcd_exe, meson.project_build_root()]
foreach suite, tests : {
  'integration': {
    'audit': [files('audit.py'), login_args],
    'auth-matrix': [files('matrix.py'), login_args],
    'auth-recipes': [files('recipes.py'), etcd_exe, etcdctl_exe, etcdutl_exe],
    'auth-side-by-side': [files('side_by_side.py'), login_args],
    'ctl-login': [files('ctl_login.py'), etcdctl_exe, etcd_exe],
    'v2-users': [files('v2_users.py'), etcdctl_exe, etcd_exe],
  },
  'long': {
    'auth-side-by-side-long': [files('side_by_side.py'), login_args, '--seed=2', '--requests=100000'],
    'ctl-login-etcd': [files('ctl_login.py'), etcdctl_exe],
    'jwt-exchange': [files('jwt_exchange.py'), login_args],
    'v2-users-etcd': [files('v2_users.py'), etcdctl_exe],
  },
}
  foreach name, args : tests
    test(name, debian_python, args: args, suite: suite, timeout: 1200, depends: proto_descriptor_set)
  endforeach
endforeach
