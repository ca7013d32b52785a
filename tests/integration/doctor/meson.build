# etcd doctor and etcdctl doctor.
process_tests += [
  ['doctor-cluster', 'essential', [files('cluster_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, sound_host]],
  ['doctor-access', 'ordinary', [files('access_test.py'), etcd_exe, 'one_member_keeps_an_old_list'], {'depends': [etcdctl_exe]}],
  ['doctor-access-all', 'release', [files('access_test.py'), etcd_exe], {'depends': [etcdctl_exe]}],
  ['doctor-upgrade-path', 'ordinary', [files('upgrade_path_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe]],
  ['doctor-packages', 'release', [files('packages_test.py'), build_root], {'build': 'plain'}],
  ['doctor-mistakes', 'release', [files('mistakes_test.py'), build_root], {'build': 'plain', 'depends': [sound_host]}],
]
