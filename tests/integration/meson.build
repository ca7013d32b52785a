# Programs against programs, on loopback. Each exits 77 (skipped) where what it compares with is
# not installed. Debian's python3 has the client libraries.
debian_python = find_program('/usr/bin/python3')
subdir('auth')
subdir('login')
subdir('tls')
subdir('operating')
integration_tests = [
  ['kv-history-1', 'kv_history.py', [etcd_exe, '--seed', '1', '--calls', '4000'], 120],
  ['lease-history', 'lease_history.py', [etcd_exe, '--seed', '1', '--calls', '3000'], 120],
  ['watch-history', 'watch_history.py', [etcd_exe, '--seed', '1', '--rounds', '20'], 180],
  ['watch-live', 'watch_live.py', [etcd_exe, 'failover', 'no_leader', 'timed_progress', 'many_watchers', 'gateway', 'others'], 180],
  ['watch-promises', 'watch_promises.py', [etcd_exe], 180],
  ['mass-deletion', 'mass_deletion.py', [etcd_exe], 180],
  ['quota', 'quota.py', [etcd_exe], 120],
  ['quota-three', 'quota.py', [etcd_exe, '--members', '3'], 120],
  ['corruption', 'corruption.py', [etcd_exe], 180],
  ['contend', 'contend.py', [etcd_exe], 300],
  ['upkeep', 'upkeep.py', [etcd_exe], 180],
  ['chaos', 'chaos.py', [etcd_exe, '--rounds', '15'], 300],
  ['ctl-compare', 'ctl_compare.py', [etcdctl_exe], 120],
  ['ctl-usage', 'ctl_usage.py', [etcdctl_exe], 120],
  ['ctl-failover', 'ctl_failover.py', [etcdctl_exe], 120],
  ['ctl-streams', 'ctl_streams.py', [etcdctl_exe], 180],
  ['ctl-resume', 'ctl_resume.py', [etcdctl_exe], 180],
  ['ctl-mirror', 'ctl_mirror.py', [etcdctl_exe], 180],
  ['v2-members', 'v2_members.py', [etcd_exe], 120],
  ['ctl-v2-own', 'ctl_v2.py', [etcdctl_exe, '--etcd', etcd_exe], 120],
  ['ctl-resume-own', 'ctl_resume.py', [etcdctl_exe, '--etcd', etcd_exe], 240],
  ['ctl-v2', 'ctl_v2.py', [etcdctl_exe], 120],
  ['ctl-failover-own', 'ctl_failover.py', [etcdctl_exe, '--etcd', etcd_exe], 120],
  ['snapshot-stream', 'snapshot_stream.py', [etcd_exe], 120],
  ['v2-history', 'v2_history.py', [etcd_exe, '--calls', '1500'], 120],
  ['v2-history-three', 'v2_history.py', [etcd_exe, '--seed', '2', '--calls', '300', '--members', '3'], 120],
  ['snapshot-tools', 'snapshot_tools.py', [etcd_exe, etcdctl_exe, etcdutl_exe], 180],
  ['snapshot-files', 'snapshot_files.py', [etcd_exe, etcdctl_exe, etcdutl_exe], 180],
  ['v2-upkeep', 'v2_upkeep.py', [etcd_exe, etcdctl_exe], 180],
  ['completion', 'completion.py', [etcdctl_exe, etcdutl_exe], 60],
  ['snapshot-damage', 'snapshot_damage.py', [etcd_exe, etcdctl_exe, etcdutl_exe], 180],
  ['gateway-compare', 'gateway_compare.py', [etcd_exe], 120],
  ['hostile-unread', 'hostile_unread.py', [etcd_exe], 120],
  ['hostile-port', 'hostile_port.py', [etcd_exe, '--long'], 240],
  ['settings-mistakes', 'settings_mistakes.py', [etcd_exe], 120],
  ['members', 'members.py', [etcd_exe], 300],
  ['kept-format', 'kept_format.py', [etcd_exe], 60],
  ['descriptors', 'descriptors.py', [etcd_exe], 60],
  ['members-links', 'members_churn.py', [etcd_exe, '--members', '1', '--ways', '0,200', '--changes', '3'], 240],
  ['old-kernel', 'old_kernel.py', [etcd_exe, etcdctl_exe, etcdutl_exe], 120],
  ['kv-history-2', 'kv_history.py', [etcd_exe, '--seed', '2', '--calls', '4000'], 120],
]
integration_tests += [['answers', 'answers.py', [etcd_exe, bench_exe], 240]]
integration_tests += [['release-snapshot', 'release_snapshot.py', [etcd_exe, bench_exe, '--quick'], 180]]
foreach t : integration_tests
  test(t[0], debian_python, args: [files(t[1])] + t[2], suite: 'integration',
    timeout: t[3], depends: [etcd_exe])
endforeach

# Compares what is refused within five seconds of a member's start.
test('members-compare', debian_python, args: [files('members_compare.py'), etcd_exe],
  suite: 'integration', is_parallel: false, priority: -1, timeout: 180, depends: [etcd_exe])

# Few leases, and very many.
foreach t : [['lease-flood', ['--leases', '20000', '--ttl', '6'], 'integration', 120],
             ['lease-flood-million', ['--leases', '1000000', '--ttl', '60', '--end-seconds', '60'],
              'long', 600]]
  test(t[0], debian_python, args: [files('lease_flood.py'), etcd_exe, bench_exe] + t[1],
    suite: t[2], is_parallel: false, priority: -1, timeout: t[3], depends: [etcd_exe, bench_exe])
endforeach

test('bench-interrupt', debian_python, suite: 'integration', is_parallel: false, timeout: 120,
  args: [files('bench_interrupt.py'), etcd_exe, bench_exe], depends: [etcd_exe, bench_exe])

test('metrics', debian_python, suite: 'integration', is_parallel: false, timeout: 300,
  args: [files('metrics.py'), etcd_exe, files('../facts/metrics.tsv')], depends: [etcd_exe])

# The running member. The library is preloaded into members: it stalls and fails their disks.
disk_fault = shared_module('disk_fault', 'disk_fault.c', name_prefix: '',
  c_args: ['-D_GNU_SOURCE', '-D_FILE_OFFSET_BITS=64', '-Wno-missing-prototypes'],
  override_options: ['b_sanitize=none', 'b_lundef=false'],
  dependencies: meson.get_compiler('c').find_library('dl'))
# Those in the long suite hold times that a busy machine stretches, or move much data.
runtime_tests = [
  ['runtime-stop', 'runtime_stop.py', [etcd_exe, disk_fault], 'integration'],
  ['runtime-disk', 'runtime_disk.py', [etcd_exe, disk_fault], 'long'],
  ['runtime-clients', 'runtime_clients.py', [etcd_exe], 'long'],
  ['runtime-logs', 'runtime_logs.py', [etcd_exe, disk_fault], 'long'],
  ['runtime-catchup', 'runtime_catchup.py', [etcd_exe], 'long'],
  ['hostile-large', 'hostile_unread.py', [etcd_exe, '--large'], 'long'],
  ['watch-slow-clients', 'watch_live.py', [etcd_exe, 'slow_clients'], 'long'],
  ['snapshot-stall', 'snapshot_stream.py', [etcd_exe, '--stall'], 'long'],
]
foreach t : runtime_tests
  test(t[0], debian_python, args: [files(t[1])] + t[2], suite: t[3],
    is_parallel: false, priority: -1, timeout: 180, depends: [etcd_exe, disk_fault])
endforeach
test('runtime-idle', debian_python, suite: 'integration', timeout: 180,
  args: [files('runtime_idle.py'), etcd_exe], depends: [etcd_exe])
test('watch-million', debian_python, suite: 'long', is_parallel: false, timeout: 1000,
  args: [files('watch_live.py'), etcd_exe, 'million'], depends: [etcd_exe])
test('snapshot-large', debian_python, suite: 'long', is_parallel: false, timeout: 600,
  args: [files('snapshot_large.py'), etcd_exe, etcdctl_exe, bench_exe, '--keys', '1000000'],
  depends: [etcd_exe, etcdctl_exe, bench_exe])
test('snapshot-damage-1000', debian_python, suite: 'long', is_parallel: false, timeout: 900,
  args: [files('snapshot_damage.py'), etcd_exe, etcdctl_exe, etcdutl_exe, '--files', '1000',
    '--kills', '200'], depends: [etcd_exe, etcdctl_exe, etcdutl_exe])
test('members-churn', debian_python, args: [files('members.py'), etcd_exe, 'churn'],
  suite: 'long', is_parallel: false, timeout: 300, depends: [etcd_exe])
test('members-links-500', debian_python, args: [files('members_churn.py'), etcd_exe, '--members',
  '1,2,3,5,7', '--ways', '0,50,150,300', '--changes', '25'],
  suite: 'long', is_parallel: false, timeout: 7200, depends: [etcd_exe])
# Members behind links that lose packets one way, on disks that fail and fill; skipped where
# namespaces are not permitted.
fault_switch = executable('fault_switch', 'fault_switch.c',
  c_args: ['-D_GNU_SOURCE', '-Wno-missing-prototypes'], override_options: ['b_sanitize=none'])
foreach t : [['netns-chaos', 'integration', ['--rounds', '10'], 240],
             ['netns-chaos-long', 'long', ['--rounds', '80', '--seed', '2'], 1500]]
  test(t[0], debian_python, args: [files('netns_chaos.py'), etcd_exe, disk_fault, fault_switch] + t[2],
    suite: t[1], is_parallel: false, priority: -1, timeout: t[3],
    depends: [etcd_exe, disk_fault, fault_switch])
endforeach
test('fault-links', debian_python, args: [files('fault_links.py'), etcd_exe, fault_switch],
  suite: 'integration', is_parallel: false, timeout: 180, depends: [etcd_exe, fault_switch])
# What clients have changed, compared with what members and backups hold after each fault.
fault_tools = [etcdctl_exe, etcdutl_exe]
foreach t : [['fault-calls', 'fault_calls.py', [disk_fault], ['--seconds', '22'], 'integration', 180],
             ['fault-calls-all', 'fault_calls.py', [disk_fault], ['--all'], 'long', 5400],
             ['fault-kills', 'fault_kills.py', [], ['--seconds', '22'], 'integration', 180],
             ['fault-kills-2000', 'fault_kills.py', [], ['--kills', '2000', '--seed', '2'], 'long', 10800],
             ['fault-kills-large', 'fault_kills.py', [], ['--kills', '200', '--base-mib', '550'],
              'long', 5400]]
  test(t[0], debian_python, args: [files(t[1]), etcd_exe] + t[2] + fault_tools + t[3], suite: t[4],
    is_parallel: false, priority: -1, timeout: t[5], depends: [etcd_exe, disk_fault] + fault_tools)
endforeach
test('pauses', debian_python, args: [files('pauses.py'), etcd_exe, disk_fault, etcdctl_exe],
  suite: 'integration', timeout: 240)
test('cold-reads', debian_python, args: [files('cold_reads.py'), etcd_exe], suite: 'integration',
  timeout: 240, depends: [etcd_exe])
test('cold-log', debian_python, args: [files('cold_reads.py'), etcd_exe, 'log'], suite: 'integration',
  timeout: 120)
test('fault-recovery', debian_python, args: [files('fault_recovery.py'), etcd_exe, disk_fault] + fault_tools,
  suite: 'integration', timeout: 240, depends: [etcd_exe, disk_fault] + fault_tools)
foreach t : [['fault-disk-ext4', ['--only', 'ext4'], 'integration', 180], ['fault-disks', [], 'long', 600]]
  test(t[0], debian_python, args: [files('fault_disks.py'), etcd_exe] + t[1], suite: t[2],
    is_parallel: false, priority: -1, timeout: t[3], depends: [etcd_exe])
endforeach
# The other map of roles to loops: fronts on threads of their own.
foreach t : [['kv-history-fronts', 'kv_history.py', ['--seed', '3', '--calls', '3000'], 120],
             ['watch-history-fronts', 'watch_history.py', ['--seed', '2', '--rounds', '15'], 180],
             ['watch-promises-fronts', 'watch_promises.py', [], 180],
             ['chaos-fronts', 'chaos.py', ['--rounds', '10', '--seed', '2'], 300]]
  test(t[0], debian_python, args: [files(t[1]), etcd_exe] + t[2], suite: 'integration',
    env: ['CORACLE_FRONTS=2'], timeout: t[3], depends: [etcd_exe])
endforeach
if get_option('b_sanitize') == 'thread'
  test('runtime-threads', debian_python,
    args: [files('runtime_threads.py'), etcd_exe, '--seconds', '8'], suite: 'long',
    is_parallel: false, timeout: 60, depends: [etcd_exe])
endif
clock_shift = shared_module('clock_shift', 'clock_shift.c', name_prefix: '',
  c_args: ['-D_GNU_SOURCE', '-Wno-missing-prototypes'],
  override_options: ['b_sanitize=none', 'b_lundef=false'],
  dependencies: meson.get_compiler('c').find_library('dl'))
test('release-snapshot-kills', debian_python, suite: 'long', is_parallel: false, timeout: 600,
  args: [files('release_snapshot.py'), etcd_exe, bench_exe], depends: [etcd_exe, bench_exe])
subdir('ops')
subdir('manual')
# Hosts of their own, in network namespaces: as root, where the kernel lets them.
article_tests = [
  ['article', 'article/article.py', [meson.project_build_root(),
    files('../../scripts/package-stage.sh'), clock_shift]],
  ['systemd', 'article/systemd.py', [meson.project_build_root(),
    files('../../scripts/package-deb.sh')]],
  ['rpm', 'article/rpm.py', [meson.project_source_root(), meson.project_build_root()]],
  ['package', 'article/package.py', [meson.project_build_root(),
    files('../../scripts/package-deb.sh')]],
]
foreach t : article_tests
  test(t[0], debian_python, args: [files(t[1])] + t[2], suite: 'integration', is_parallel: false,
    priority: -1, timeout: 300, depends: [etcd_exe, etcdctl_exe, etcdutl_exe, clock_shift])
endforeach
subdir('proxy')
# The static programs are built for it.
test('tarball', debian_python, suite: 'long', is_parallel: false, timeout: 900,
  args: [files('article/tarball.py', '../../scripts/package-tarball.sh', 'old_kernel.py')])
