test('archive-times',
  executable('archive_times_test', 'times_test.c', dependencies: [archive_dep, cmocka_dep]),
  suite: 'unit')
test('archive-prune',
  executable('archive_prune_test', 'prune_test.c', dependencies: [archive_dep, cmocka_dep]),
  suite: 'unit')
test('archive-graph',
  executable('archive_graph_test', 'graph_test.c', 'world.c', dependencies: [archive_dep, cmocka_dep]),
  suite: 'unit', timeout: 120)
test('archive-lineage',
  executable('archive_lineage_test', 'lineage_test.c', dependencies: [archive_dep, cmocka_dep]),
  suite: 'unit')
