# unit tests of src/lib/io
foreach name : ['bulk', 'file', 'loop', 'resources', 'socket']
  test('io-' + name, executable('io_@0@_test'.format(name), name + '_test.c',
    dependencies: [io_dep, cmocka_dep]), suite: 'unit')
endforeach
test('io-silence', executable('io_silence_test', 'silence_test.c',
  dependencies: [io_dep, cmocka_dep]), suite: ['unit', 'release'], timeout: 120)
