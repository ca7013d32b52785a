# unit tests of src/tools/recover
test('recoveries-plan', executable('recover_plan_test', 'plan_test.c',
  dependencies: [recover_dep, cmocka_dep]), suite: 'unit', timeout: 120)
