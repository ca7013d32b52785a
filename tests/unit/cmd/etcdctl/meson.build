test('ctl-txn_text', executable('ctl_txn_text_test', 'txn_text_test.c',
  dependencies: [etcdctl_dep, cmocka_dep]), suite: 'unit')
