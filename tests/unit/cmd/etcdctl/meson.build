test('ctl-txn_text', executable('ctl_txn_text_test', 'txn_text_test.c',
  dependencies: [etcdctl_dep, cmocka_dep]), suite: 'unit')
test('ctl-key_action', executable('ctl_key_action_test', 'key_action_test.c',
  dependencies: [etcdctl_dep, cmocka_dep]), suite: 'unit')
