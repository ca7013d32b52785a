exe = executable('health_test', 'health_test.c', dependencies: [health_dep, cmocka_dep])
test('health', exe, suite: 'unit')
exe = executable('health_retries_test', 'retries_test.c', dependencies: [health_dep, cmocka_dep])
test('health retries', exe, suite: 'unit')
