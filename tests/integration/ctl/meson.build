# etcdctl, against Debian's etcd unless a row names ours. A sanitized etcdctl starts slowly.
process_tests += [
  ['ctl-compare', 'ordinary', [files('compare_test.py'), etcdctl_exe], {'build': 'plain'}],
  ['ctl-usage', 'quick', [files('usage_test.py'), etcdctl_exe]],
  ['ctl-terminal', 'ordinary', [files('terminal_test.py'), etcd_exe, etcdctl_exe]],
  ['ctl-failover', 'ordinary', [files('failover_test.py'), etcdctl_exe]],
  ['ctl-failover-own', 'ordinary', [files('failover_test.py'), etcdctl_exe, '--etcd', etcd_exe]],
  ['ctl-streams', 'ordinary', [files('streams_test.py'), etcdctl_exe]],
  ['ctl-resume', 'ordinary', [files('resume_test.py'), etcdctl_exe]],
  ['ctl-resume-own', 'essential', [files('resume_test.py'), etcdctl_exe, '--etcd', etcd_exe]],
  ['ctl-mirror', 'ordinary', [files('mirror_test.py'), etcdctl_exe]],
  ['ctl-undelete', 'ordinary', [files('undelete_test.py'), etcdctl_exe, etcd_exe]],
  ['ctl-undelete-3.7', 'release', [files('undelete_test.py'), etcdctl_exe, '3.7']],
  ['ctl-v2', 'ordinary', [files('v2_test.py'), etcdctl_exe], {'build': 'plain'}],
  ['ctl-v2-own', 'ordinary', [files('v2_test.py'), etcdctl_exe, '--etcd', etcd_exe]],
  ['ctl-completion', 'ordinary', [files('completion_test.py'), etcdctl_exe, etcdutl_exe]],
  ['ctl-bench', 'ordinary', [files('bench_test.py'), etcd_exe, bench_exe], {'fronts': 0}],
]
