test('backup-moment', executable('backup_moment_test', 'moment_test.c', backup_moment_src,
  dependencies: [etcdctl_dep, cmocka_dep]), suite: 'unit')
