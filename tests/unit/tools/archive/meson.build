test('archive-times',
  executable('archive_times_test', 'times_test.c', dependencies: [archive_dep, cmocka_dep]),
  suite: 'unit')
