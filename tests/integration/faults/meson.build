# Kills, failing calls, disks and links. Tests that need namespaces or loop devices are skipped without them.
process_tests += [
  ['faults-chaos', 'essential', [files('chaos_test.py'), etcd_exe, '--rounds', '10', '--seed', '2']],
  ['faults-chaos-one-thread', 'ordinary', [files('chaos_test.py'), etcd_exe, '--rounds', '6'], {'fronts': 0}],
  ['faults-network', 'ordinary', [files('network_test.py'), etcd_exe, disk_fault, fault_switch, '--rounds', '10']],
  ['faults-network-long', 'search', [files('network_test.py'), etcd_exe, disk_fault, fault_switch, '--rounds', '80',
    '--seed', '2'], long_run],
  ['faults-guarantees', 'ordinary', [files('guarantees_test.py'), etcd_exe, disk_fault]],
  ['faults-links', 'ordinary', [files('links_test.py'), etcd_exe, fault_switch]],
  ['faults-calls', 'ordinary', [files('calls_test.py'), etcd_exe, disk_fault, etcdctl_exe, etcdutl_exe, '--blows',
    '12']],
  ['faults-calls-interrupted', 'release', [files('calls_test.py'), etcd_exe, disk_fault, etcdctl_exe, etcdutl_exe,
    '--only', 'start openat64 EINTR'], {'build': 'plain'}],
  ['faults-stacks', 'ordinary', [files('stacks_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, disk_fault, '--every=20']],
  ['faults-stacks-all', 'release', [files('stacks_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, disk_fault,
    '--errors=ESTALE,ENOMEM,ENFILE'], long_plain_run],
  ['faults-kills', 'essential', [files('kills_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--kills', '12',
    '--pause', '0.03']],
  ['faults-kills-long', 'search', [files('kills_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--kills', '600',
    '--seed', '2'], long_plain_run],
  ['faults-kills-large', 'release', [files('kills_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--kills', '60',
    '--base-mib', '550'], long_plain_run],
  ['faults-fate', 'ordinary', [files('fate_test.py'), etcd_exe, etcdctl_exe]],
  ['faults-leader-kills', 'ordinary', [files('leader_kills_test.py'), etcd_exe, '--kills', '3']],
  ['faults-leader-kills-long', 'release', [files('leader_kills_test.py'), etcd_exe, '--kills', '1000'], long_plain_run],
  # Each of these kills waits for an election timeout.
  ['faults-leader-kills-3.7', 'release', [files('leader_kills_test.py'), etcd_exe, '--kills', '100',
    '--members', 'ours,ours,3.7'], long_plain_run],
  ['faults-leader-kills-long-3.7-1', 'search', [files('leader_kills_test.py'), etcd_exe, '--kills', '500',
    '--members', 'ours,ours,3.7'], long_plain_run],
  ['faults-leader-kills-long-3.7-2', 'search', [files('leader_kills_test.py'), etcd_exe, '--kills', '500',
    '--members', '3.7,ours,ours'], long_plain_run],
  ['faults-leader-kills-five', 'release', [files('leader_kills_test.py'), etcd_exe, '--kills', '100',
    '--members', 'ours,ours,ours,previous,3.7'], long_run],
  ['faults-leader-kills-3.4', 'release', [files('leader_kills_test.py'), etcd_exe, '--kills', '100',
    '--members', 'ours,3.4,3.4'], long_run],
  ['faults-recovery', 'ordinary', [files('recovery_test.py'), etcd_exe, disk_fault, etcdctl_exe, etcdutl_exe]],
  ['faults-share', 'ordinary', [files('share_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, odd_share]],
  ['faults-disks-ext4', 'ordinary', [files('disks_test.py'), etcd_exe, '--only', 'ext4'], {'fronts': 0}],
  ['faults-disks', 'release', [files('disks_test.py'), etcd_exe]],
]
foreach part : ['1', '2', '3']
  process_tests += [['faults-calls-walk-' + part, 'release', [files('calls_test.py'), etcd_exe, disk_fault, etcdctl_exe,
    etcdutl_exe, '--part', part + '/3'], long_run]]
endforeach

failover = [files('failover_test.py'), etcd_exe, etcdutl_exe]
leader_links = [files('leader_links_test.py'), etcd_exe, fault_switch, bench_exe]
process_tests += [
  ['faults-failover', 'ordinary', failover],
  ['faults-leader-links', 'ordinary', [leader_links, '--only', 'one_link_is_cut']],
  ['faults-lock-after-cut', 'release', [leader_links, '--only', 'a_waiter_gets_its_lock_after_a_cut']],
  ['faults-leader-stays-loaded', 'release', [leader_links, '--only', 'full_load_on_a_starved_machine', '--seconds',
    '300'], {'build': 'plain', 'alone': true}],
  ['faults-leader-stays-lossy', 'release', [leader_links, '--only', 'jitter_and_loss', '--seconds', '300']],
]
foreach members : ['3', '5', '7']
  process_tests += [
    ['faults-failover-of-' + members, 'release', [failover, '--only', 'leaders_die', '--members', members]],
    ['faults-leader-links-of-' + members, 'release', [leader_links, '--only', 'one_link_is_cut', '--only',
      'the_leader_is_far', '--members', members]],
  ]
endforeach
process_tests += [['faults-leader-links-beside-etcd-3.7', 'release', [leader_links, '--only', 'one_link_is_cut',
  '--beside', 'etcd-3.7']]]

power = [files('power_test.py'), etcd_exe, power_disk]
process_tests += [['faults-power', 'ordinary', [power, 'control', 'writes', 'cleaning', 'bootstrap', 'restore', 'nightly',
  'last_removal', 'forcing', '--rounds', '2']]]
foreach filesystem, seed : {'ext4': '10', 'ext4-writeback': '20', 'xfs': '30', 'btrfs': '40'}
  process_tests += [['faults-power-' + filesystem, 'release', [power, 'all', '--filesystem', filesystem, '--seed',
    seed, '--rounds', '2'], long_run]]
endforeach
