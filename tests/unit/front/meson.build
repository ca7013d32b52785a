test('front-bounds', executable('front_bounds_test', 'bounds_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
