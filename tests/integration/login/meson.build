# Users and roles as clients and tools see them.
foreach name, args : {
  'ctl-login-etcd': [files('ctl_login.py'), etcdctl_exe],
  'v2-users-etcd': [files('v2_users.py'), etcdctl_exe],
}
  test(name, debian_python, args: args, suite: 'integration', timeout: 300)
endforeach
