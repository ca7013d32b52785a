# Simulated clusters: see sim.h. scripts/sim.sh runs them for people.
sim_commit = vcs_tag(command: ['git', 'describe', '--always', '--dirty', '--abbrev=12'],
  input: 'commit.h.in', output: 'commit.h', fallback: 'unknown')
sim_exe = executable('sim', 'main.c', 'sim.c', 'plan.c', 'nemesis.c', 'shrink.c', 'member.c',
  'member_boot.c', 'member_join.c', 'member_ask.c', 'member_look.c', 'forced.c', 'losses.c', 'upkeep.c', 'change.c',
  'learners.c', 'histories.c', 'rollbacks.c', 'promotion.c', 'strays.c', 'member_history.c', 'lag.c', 'roster.c', 'quorum.c', 'space.c', 'cold.c', 'torn.c',
  'reckless.c', 'network.c', 'failover.c', 'tls_links.c', 'snapshot.c', 'client.c', 'client_lease.c', 'client_life.c', 'client_list.c', 'client_watch.c',
  'request.c', 'oracle.c', 'model.c', 'model_auth.c', 'client_auth.c', 'model_hash.c', 'crash.c', 'restores.c', 'restores_disk.c', sim_commit,
  c_args: ['-DCORACLE_DCHECK'], dependencies: [server_dep, doubles_dep])

# CI tries the same seeds at every commit, so that it cannot fail by chance. bugs.sh begins with these seeds too. The
# plain build runs five times as many in the same time, so only the release tier repeats them under sanitizers.
sim_runs = {
  'first': ['--seeds', '24'],
  'restores': ['--restores', '--seeds', '20'],
  'tls': ['--tls', '--trace-hash', '--seeds', '10'],
  'cold': ['--cold', '--seeds', '20'],
}
foreach profile, seeds : {
  'clean': '4', 'forced': '20', 'handover': '4', 'histories': '20', 'lag': '9', 'learners': '20', 'leases': '4',
  'links': '20', 'losses': '12', 'promotion': '10', 'quota': '6', 'reckless': '40', 'rollbacks': '20', 'scrub': '8',
  'strays': '12', 'torn': '30',
}
  sim_runs += {profile: ['--profile', profile, '--seeds', seeds]}
endforeach
foreach name, arguments : sim_runs
  test('sim-' + name, sim_exe, suite: ['sim', name == 'first' ? 'quick' : 'ordinary', 'plain'], timeout: 300,
    args: ['--quiet', arguments])
endforeach

foreach t : [
  ['seeds', ['essential'], 600, ['--quiet', '--from', '1000', '--seeds', '20']],
  ['seeds-plain', ['ordinary', 'plain'], 600, ['--quiet', '--from', '1020', '--seeds', '80']],
  ['trace', ['ordinary'], 120, ['--quiet', '--from', '1', '--seeds', '4', '--trace-hash']],
  ['crash', ['ordinary', 'plain'], 300, ['--crash-points', '--stride', '47']],
  ['crash-sanitized', ['release'], 300, ['--crash-points', '--stride', '397']],
  ['crash-all', ['release', 'plain'], 900, ['--crash-points']],
]
  topics = t[0].startswith('seeds') ? ['topic-kv', 'topic-watch', 'topic-lease', 'topic-raft'] : [] # their clients check these
  test('sim-' + t[0], sim_exe, suite: ['sim'] + t[1] + topics, timeout: t[2], args: t[3])
endforeach
test('sim-usage', find_program('usage.sh'), suite: ['sim', 'ordinary', 'plain'], args: [sim_exe])
test('sim-no-bugs', find_program('no_bugs.sh'), suite: ['sim', 'ordinary', 'plain'], args: [etcd_exe, sim_exe])
# Suite `bugs` needs a build with -Dbugs=true.
test('sim-bugs', find_program('bugs.sh'), suite: ['sim', 'release', 'bugs'], timeout: 900, args: [sim_exe])
