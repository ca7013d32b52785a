# Modest clients beside greedy ones. Each plan chooses its own client threads.
loads = [files('loads_test.py'), etcd_exe, fault_switch, slow_sync]
loads_named = ['role-change', 'import', 'small-txns', 'hung-follower', 'json-crowd', 'oversized', 'nested']
loads_long = long_plain_run + {'room': 'processor'} # a starved play is discarded
process_tests += [
  ['loads-verdicts', 'quick', [files('verdicts_test.py')]],
  ['loads-sanitized', 'essential', loads + ['566'], {'timeout': 900}],
  ['loads-named', 'ordinary', loads + loads_named + ['grpc-crowd', 'busy-crowd'], {'build': 'plain', 'timeout': 900}],
  ['loads-everything', 'ordinary', loads + ['everything-128'], {'build': 'plain', 'timeout': 900, 'topics': ['memory']}],
  ['loads-everything-long', 'release', loads + ['everything-128-bodies', 'everything-128-tls', 'everything-128-threads',
    'everything-128-cluster', 'everything-512', 'everything-512-tls', 'busy-crowd-512', 'busy-crowd-threads'],
    loads_long + {'topics': ['memory']}],
  ['loads-few-seeds', 'ordinary', loads + ['2-4'], {'build': 'plain', 'timeout': 900}],
  ['loads-finds-faults', 'release', loads + loads_named + ['--planted'], loads_long + {'build': 'bugs'}],
  ['loads-seeds', 'search', loads + ['1-30'], loads_long],
]
