test('objects-s3', executable('objects_s3_test', 's3_test.c', dependencies: [objects_dep, cmocka_dep]),
  suite: 'unit')
