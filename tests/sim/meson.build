# Simulated clusters: see sim.h. scripts/sim.sh runs them for people.
sim_commit = vcs_tag(command: ['git', 'describe', '--always', '--dirty', '--abbrev=12'],
  input: 'commit.h.in', output: 'commit.h', fallback: 'unknown')
sim_exe = executable('sim', 'main.c', 'sim.c', 'plan.c', 'nemesis.c', 'shrink.c', 'member.c',
  'member_boot.c', 'member_join.c', 'member_ask.c', 'member_look.c', 'forced.c', 'losses.c', 'upkeep.c', 'change.c',
  'learners.c', 'histories.c', 'rollbacks.c', 'member_history.c', 'lag.c', 'roster.c', 'quorum.c', 'space.c', 'cold.c', 'torn.c',
  'reckless.c', 'network.c', 'failover.c', 'tls_links.c', 'snapshot.c', 'client.c', 'client_lease.c', 'client_life.c', 'client_list.c', 'client_watch.c',
  'request.c', 'oracle.c', 'model.c', 'model_auth.c', 'client_auth.c', 'model_hash.c', 'crash.c', 'restores.c', 'restores_disk.c', sim_commit,
  c_args: ['-DCORACLE_DCHECK'], dependencies: [server_dep, doubles_dep])

# CI tries the same seeds at every commit, so that it cannot fail by chance.
is_plain = get_option('b_sanitize') == 'none'
foreach t : [
  ['kept', ['quick', 'plain'], 300, ['--quiet', '--file', files('seeds.txt')]],
  ['seeds', ['essential'], 600, ['--quiet', '--from', '1000', '--seeds', is_plain ? '100' : '20']],
  ['forced', ['ordinary'], 300, ['--quiet', '--profile', 'forced', '--from', '1', '--seeds', is_plain ? '20' : '4']],
  ['losses', ['ordinary'], 300, ['--quiet', '--profile', 'losses', '--from', '1', '--seeds', is_plain ? '12' : '2']],
  ['losses-fresh', ['long-seeds'], 600, ['--profile', 'losses', '--fresh', '--seconds', '120']],
  ['scrub', ['ordinary'], 300, ['--quiet', '--profile', 'scrub', '--from', '1', '--seeds', is_plain ? '8' : '2']],
  ['scrub-calls', ['long-crashes', 'plain'], 1200, ['--profile', 'scrub', '--from', '1', '--seeds', '1800']],
  ['quota', ['ordinary'], 300, ['--quiet', '--profile', 'quota', '--from', '1', '--seeds', is_plain ? '6' : '1']],
  ['quota-fresh', ['long-seeds'], 600, ['--profile', 'quota', '--fresh', '--seconds', '60']],
  ['links', ['ordinary'], 300, ['--quiet', '--profile', 'links', '--from', '1', '--seeds', is_plain ? '20' : '2']],
  ['learners', ['ordinary'], 300, ['--quiet', '--profile', 'learners', '--from', '1', '--seeds', is_plain ? '20' : '3']],
  ['learners-fresh', ['long-seeds'], 600, ['--profile', 'learners', '--fresh', '--seconds', '120']],
  ['lag', ['ordinary'], 300, ['--quiet', '--profile', 'lag', '--from', '1', '--seeds', is_plain ? '9' : '3']],
  ['lag-fresh', ['long-seeds'], 600, ['--profile', 'lag', '--fresh', '--seconds', '60']],
  ['restores', ['ordinary'], 300, ['--quiet', '--restores', '--from', '1', '--seeds', is_plain ? '20' : '4']],
  ['restores-fresh', ['long-seeds'], 600, ['--restores', '--fresh', '--seconds', '120']],
  ['histories', ['ordinary'], 300, ['--quiet', '--profile', 'histories', '--from', '1', '--seeds', is_plain ? '20' : '3']],
  # The second history begins while all members are connected.
  ['histories-connected', ['ordinary'], 120, ['--quiet', '--profile', 'histories', '--from', '448', '--seeds', '1']],
  # A member has stored the first entries of a second history, and not applied them.
  ['histories-unapplied', ['ordinary'], 120, ['--quiet', '--profile', 'histories', '--from', '415', '--seeds', '1']],
  ['rollbacks', ['ordinary'], 300, ['--quiet', '--profile', 'rollbacks', '--from', '1', '--seeds', is_plain ? '20' : '3']],
  ['rollbacks-many', ['long-seeds', 'plain'], 600, ['--quiet', '--profile', 'rollbacks', '--from', '21', '--seeds', '200']],
  ['torn', ['ordinary'], 120, ['--quiet', '--profile', 'torn', '--from', '1', '--seeds', is_plain ? '30' : '3']],
  ['reckless', ['ordinary'], 120, ['--quiet', '--profile', 'reckless', '--from', '1', '--seeds', is_plain ? '40' : '4']],
  ['reckless-many', ['long-seeds', 'plain'], 600, ['--quiet', '--profile', 'reckless', '--from', '41', '--seeds', '260']],
  ['histories-many', ['long-seeds', 'plain'], 600, ['--quiet', '--profile', 'histories', '--from', '21', '--seeds', '200']],
  ['trace', ['ordinary'], 120, ['--quiet', '--from', '1', '--seeds', '4', '--trace-hash']],
  ['tls', ['ordinary'], 120, ['--quiet', '--tls', '--trace-hash', '--seeds', is_plain ? '10' : '2']],
  ['cold', ['ordinary'], 300, ['--quiet', '--cold', '--from', '1', '--seeds', is_plain ? '20' : '2']],
  ['cold-fresh', ['long-seeds'], 600, ['--cold', '--fresh', '--seconds', '120']],
  ['crash', ['ordinary'], 300, ['--crash-points', '--stride', is_plain ? '47' : '397']],
  ['crash-all', ['long-crashes', 'plain'], 3600, ['--crash-points']],
  ['kept-sanitized', ['long-seeds'], 600, ['--quiet', '--file', files('seeds.txt')]],
  # Small appends overtake each other while new members catch up. It is too slow for seeds.txt.
  ['overtaken', ['long-seeds', 'plain'], 600, ['--quiet', '--from', '420003139', '--seeds', '1', '--without', 'segments,alarms']],
  ['fresh', ['long-seeds'], 1200, ['--fresh', '--seconds', '600']],
  ['of-commit', ['long-seeds', 'plain'], 1200, ['--of-commit', '--seconds', '600']],
]
  test('sim-' + t[0], sim_exe, suite: ['sim'] + t[1], timeout: t[2], args: t[3])
endforeach
test('sim-usage', find_program('usage.sh'), suite: ['sim', 'ordinary', 'plain'], args: [sim_exe])
test('sim-no-bugs', find_program('no_bugs.sh'), suite: ['sim', 'ordinary', 'plain'], args: [etcd_exe, sim_exe])
# Suite `bugs` needs a build with -Dbugs=true.
test('sim-bugs', find_program('bugs.sh'), suite: ['sim', 'long-bugs', 'bugs'], timeout: 3600, args: [sim_exe])
