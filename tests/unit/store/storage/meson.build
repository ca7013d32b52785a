# unit tests of src/store/storage
foreach name : [
  'sorted_import_test',
  'store_clean_test',
  'store_crash_test',
  'store_flush_test',
  'store_race_test',
  'store_scrub_test',
]
  exe = executable('stage_' + name, name + '.c', dependencies: [storage_dep, doubles_dep, cmocka_dep])
  test('stage_' + name, exe, timeout: 120,
    suite: ['unit'] + {'store_race_test': ['threads'], 'store_crash_test': ['ordinary']}.get(name, []))
endforeach
test('storage store_build', executable('storage_store_build_test', 'store_build_test.c',
  dependencies: [storage_dep, doubles_dep, cmocka_dep]), suite: 'unit',
  args: meson.project_source_root() / 'tests/fuzz/corpus/bolt_file/etcd34_two')
