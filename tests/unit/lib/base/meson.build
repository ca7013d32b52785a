# unit tests of src/lib/base; suite threads: also run under the thread sanitizer
foreach name, suites : {
    'containers': ['unit'],
    'pages': ['unit'],
    'secret': ['unit'],
    'values': ['unit'],
    'wheel': ['unit'],
    'metrics': ['unit', 'threads'],
    'threads': ['unit', 'threads'],
    'log': ['unit', 'threads'],
    'chronicle': ['unit', 'threads'],
  }
  test('base-' + name, executable('base_' + name + '_test', name + '_test.c',
    dependencies: [base_dep, cmocka_dep]), suite: suites, timeout: 60)
endforeach
