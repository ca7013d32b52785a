# Members come and go.
process_tests += [
  ['members-changes', 'ordinary', [files('changes_test.py'), etcd_exe], {'fronts': 2}],
  ['members-churn', 'long-faults', [files('changes_test.py'), etcd_exe, 'churn']],
  ['members-compare', 'ordinary', [files('compare_test.py'), etcd_exe], {'fronts': 0}],
  ['members-joining', 'ordinary', [files('joining_test.py'), etcd_exe, etcdutl_exe]],
  ['members-joining-all', 'long-versions', [files('joining_test.py'), etcd_exe, etcdutl_exe, 'all']],
  ['members-commands', 'ordinary', [files('commands_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe]],
  ['members-commands-all', 'long-versions', [files('commands_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, 'all']],
  ['members-replicas', 'ordinary', [files('replicas_test.py'), etcd_exe, etcdutl_exe]],
  ['members-replicas-all', 'long-versions', [files('replicas_test.py'), etcd_exe, etcdutl_exe, 'all']],
  ['members-links', 'ordinary', [files('links_test.py'), etcd_exe, '--members', '1', '--ways', '0,200', '--changes',
    '3'], {'fronts': 1}],
  ['members-links-near', 'long-faults', [files('links_test.py'), etcd_exe, '--members', '1,2,3,5,7', '--ways', '0,50',
    '--changes', '15'], {'build': 'plain'}],
  ['members-links-far', 'long-faults', [files('links_test.py'), etcd_exe, '--members', '2,5', '--ways', '150,300',
    '--changes', '10'], {'fronts': 2, 'build': 'plain'}],
]
