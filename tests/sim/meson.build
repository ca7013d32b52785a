# Simulated clusters: see sim.h. scripts/sim.sh runs them for people.
sim_commit = vcs_tag(command: ['git', 'describe', '--always', '--dirty', '--abbrev=12'],
  input: 'commit.h.in', output: 'commit.h', fallback: 'unknown')
sim_exe = executable('sim', 'main.c', 'sim.c', 'plan.c', 'nemesis.c', 'shrink.c', 'member.c',
  'member_boot.c', 'member_join.c', 'member_ask.c', 'change.c', 'roster.c', 'quorum.c',
  'network.c', 'tls_links.c', 'snapshot.c', 'client.c', 'client_lease.c', 'client_life.c', 'client_list.c', 'client_watch.c',
  'request.c', 'oracle.c', 'model.c', 'model_auth.c', 'client_auth.c', 'model_hash.c', 'disk.c', 'disk_nodes.c', 'crash.c', sim_commit,
  c_args: ['-DCORACLE_DCHECK'], dependencies: [server_dep])

# Those that once failed, and a share of seeds that are this commit's own; a failure prints the seed.
test('sim-kept', sim_exe, suite: 'sim', timeout: 300,
  args: ['--quiet', '--file', files('seeds.txt')])
test('sim-fresh', sim_exe, suite: 'sim', timeout: 300,
  args: ['--of-commit', '--seeds', '400', '--seconds',
    get_option('b_sanitize') == 'none' ? '80' : '40'])
test('sim-trace', sim_exe, suite: 'sim', timeout: 120,
  args: ['--quiet', '--from', '1', '--seeds', '4', '--trace-hash'])
test('sim-tls', sim_exe, suite: 'sim', timeout: 120,
  args: ['--quiet', '--tls', '--trace-hash', '--seeds', '20', '--seconds', '6'])
test('sim-crash', sim_exe, suite: 'sim', timeout: 300,
  args: ['--crash-points', '--stride', get_option('b_sanitize') == 'none' ? '47' : '397'])
test('sim-crash-all', sim_exe, suite: 'long', timeout: 3600, args: ['--crash-points'])
test('sim-usage', find_program('usage.sh'), suite: 'sim', args: [sim_exe])
if get_option('bugs')
  test('sim-bugs', find_program('bugs.sh'), suite: 'long', timeout: 36000, args: [sim_exe])
else
  test('sim-no-bugs', find_program('no_bugs.sh'), suite: 'sim', args: [etcd_exe, sim_exe])
endif
