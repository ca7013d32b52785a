cmocka_dep = declare_dependency(dependencies: cmocka_dep,
  link_whole: static_library('one_case', 'harness/one_case.c', dependencies: cmocka_dep))
subdir('harness')
python = find_program('../scripts/python')

subdir('doubles')
subdir('unit')
subdir('transcripts')
subdir('sim')
subdir('models')
subdir('fuzz')

# Tests that start processes. Each topic appends its rows to process_tests:
#
#   ['TOPIC-WHAT[-VARIANT]', TIER, [files('WHAT_test.py'), ARGUMENT...], {OPTION: VALUE, ...}]
#
# TIER is 'quick', 'essential', 'ordinary', 'release' or 'search' (docs/internals/testing.md). The search appends
# --seed N to a row's arguments. The options may be left out:
#
#   topics   further topics of the row, beyond the words of its name
#   fronts   the members' client threads, if the test depends on them; otherwise a seed picks (harness/client_threads.py)
#   build    'plain' for a test that cannot run under the address sanitizer, 'threads' for the thread sanitizer,
#            'bugs' for the planted bugs
#   alone    true if no other test may run beside it
#   room     for a row of the release tier that its neighbours disturb. 'share': its load counts as at least 70 % of a
#            processor. 'processor': only idle rows run beside it, and none outside scripts/test.sh --release
#   patch    true for a row of the release tier that even a patch release must pass (scripts/test.sh --patch)
#   timeout  seconds; it only ends a hang, and scripts/test.sh allows four times as many
#   env      more variables
#   depends  targets that it needs beyond the programs, the harness and its arguments
build_root = meson.project_build_root()
long_run = {'timeout': 2700}
long_plain_run = long_run + {'build': 'plain'}
etcd_tiers = {'3.3': 'release', '3.4': 'ordinary', '3.5': 'release', '3.6': 'release', '3.7': 'ordinary'}
process_test_needs = [etcd_exe, etcdctl_exe, etcdutl_exe, backup_exe, bench_exe, proto_descriptor_set, disk_fault, clock_shift]

foreach kind : ['integration', 'interop']
  process_tests = []
  subdir(kind)
  foreach row : process_tests
    tier = row[1]
    options = row.get(3, {})
    room = 'room' in options ? [{'share': 'room-share', 'processor': 'room-processor'}[options['room']]] : []
    assert(not (options.get('alone', false) and 'room' in options), row[0] + ' is alone, and so needs no room')
    alone = options.get('alone', false) or room == ['room-processor']
    if 'fronts' in options
      fronts = {'CORACLE_FRONTS': options['fronts'].to_string()}
    else
      # Races show only with separate fronts.
      apart = tier in ['quick', 'essential'] or options.get('build', '') == 'threads'
      fronts = {'CORACLE_TEST_NAME': row[0], 'CORACLE_TEST_FRONTS': apart ? '3 32' : '0 3 32'}
    endif
    topics = []
    foreach topic : options.get('topics', [])
      topics += 'topic-' + topic
    endforeach
    test(row[0], python, args: row[2],
      suite: [kind, tier] + topics + options.get('build', []) + (options.get('patch', false) ? ['patch'] : []) + room,
      env: fronts + options.get('env', {}),
      timeout: options.get('timeout', tier in ['release', 'search'] ? 450 : 240),
      is_parallel: not alone, priority: alone ? -1 : 0,
      depends: process_test_needs + options.get('depends', []))
  endforeach
endforeach
