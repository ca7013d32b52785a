# unit tests of src/cmd/bench
foreach name : ['histogram', 'work']
  test('bench-' + name, executable('bench_' + name + '_test', name + '_test.c',
    dependencies: [bench_dep, cmocka_dep]), suite: 'unit')
endforeach
