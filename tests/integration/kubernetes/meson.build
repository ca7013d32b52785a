# Kubernetes, and the scripts that start etcd in it.
kubernetes_node = {'build': 'plain', 'timeout': 1500}
newer_controller = kubernetes_node + {'env': {'CORACLE_CONTROLLER': '1.37'}}
process_tests += [
  ['kubernetes-start-scripts', 'essential', [files('start_scripts_test.py'), etcd_exe, disk_fault]],
  ['kubernetes-chart', 'ordinary', [files('chart_test.py')], {'build': 'plain'}],
  ['kubernetes-chart-alerts', 'release', [files('chart_alerts_test.py')], {'build': 'plain'}],
  ['kubernetes-helm', 'release', [files('helm_test.py'), build_root], kubernetes_node],
  ['kubernetes-helm-states', 'release', [files('helm_states_test.py'), build_root], {'build': 'plain', 'timeout': 900}],
  ['kubernetes-helm-volumes', 'release', [files('helm_volumes_test.py'), build_root], {'build': 'plain', 'timeout': 900}],
  ['kubernetes-helm-identity', 'release', [files('helm_identity_test.py'), build_root], kubernetes_node],
  ['kubernetes-helm-chaos', 'release', [files('helm_chaos_test.py'), build_root], kubernetes_node],
  ['kubernetes-helm-rollout-1.34', 'release', [files('rollout_test.py'), build_root], kubernetes_node],
  ['kubernetes-helm-rollout-1.37', 'release', [files('rollout_test.py'), build_root], newer_controller],
  ['kubernetes-helm-1.37', 'release', [files('helm_test.py'), build_root, 'takes_back_failed_changes',
    'upgrades_while_a_member_is_down'], newer_controller],
  ['kubernetes-placement', 'release', [files('placement_test.py'), etcd_exe]],
  ['kubernetes-faults', 'release', [files('control_plane_test.py'), etcd_exe, '3000']],
  ['kubernetes-moving-3.6', 'release', [files('control_plane_test.py'), etcd_exe, '3000', '3.6']],
  ['kubernetes-moving-3.7', 'release', [files('control_plane_test.py'), etcd_exe, '300', '3.7']],
]
foreach first : ['finished', 'half_moved', 'unrecorded']
  process_tests += [['kubernetes-helm-pairs-' + first.replace('_', '-'), 'release',
    [files('helm_pairs_test.py'), build_root, '--pairs', first + ':*'], kubernetes_node]]
endforeach
