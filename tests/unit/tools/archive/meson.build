test('archive-times',
  executable('archive_times_test', 'times_test.c', dependencies: [archive_dep, cmocka_dep]),
  suite: 'unit')
test('archive-prune',
  executable('archive_prune_test', 'prune_test.c', dependencies: [archive_dep, cmocka_dep]),
  suite: 'unit')
