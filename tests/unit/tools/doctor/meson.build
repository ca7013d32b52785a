# unit tests of src/tools/doctor
foreach name : ['check', 'readers']
  test('doctor-' + name, executable('doctor_' + name + '_test', name + '_test.c',
    dependencies: [doctor_dep, cmocka_dep]), suite: 'unit')
endforeach
