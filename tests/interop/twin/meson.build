# The same stories of trouble on etcd 3.7 and on Coracle.
twin = [files('twin_test.py'), etcd_exe, fault_switch, slow_sync]
twin_long = {'build': 'plain', 'alone': true}
process_tests += [
  ['twin-verdicts', 'quick', [files('verdicts_test.py')]],
  ['twin-dead-leader', 'essential', twin + ['dead-leader', '--rounds', '1'], {'timeout': 900}],
  ['twin-short', 'ordinary', twin + ['lost-quorum', 'slow-follower', '--rounds', '1'],
    {'build': 'plain', 'timeout': 900}],
  ['twin-congestion', 'release', twin + ['congestion', '--rounds', '8'], twin_long],
  # In the stories 2 and 45, a removed member must let go of its clients' calls at once.
  ['twin-stories', 'release', twin + ['links-in-turn', 'disks-in-turn', '2', '45', 'slow-leader', 'frozen-leader',
    'thawed-follower', 'removed-and-cut', 'bad-links', '--rounds', '2'], twin_long],
  ['twin-bursts', 'release', twin + ['burst-slow-disks', 'burst-narrow-links', 'burst-long-links',
    'burst-short-deadline', '--rounds', '2', '--at-once', '1'], twin_long + {'fronts': 32}],
  ['twin-guests', 'release', twin + ['lost-quorum+kubernetes', 'lost-quorum+java', 'lost-quorum+python',
    '--rounds', '1', '--at-once', '2'], twin_long],
  ['twin-planted', 'release', twin + ['frozen-leader', '--plant=--election-timeout=10000'], twin_long],
]
