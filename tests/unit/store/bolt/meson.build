# unit tests of src/store/bolt
test('bolt-file', executable('bolt_file_test', 'file_test.c', dependencies: [bolt_dep, cmocka_dep]),
  suite: 'unit')
