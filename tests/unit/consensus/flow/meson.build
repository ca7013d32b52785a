exe = executable('flow_test', 'flow_test.c', 'model.c', dependencies: [flow_dep, cmocka_dep])
test('flow', exe, suite: 'unit')
