exe = executable('flow_test', 'flow_test.c', 'model.c', dependencies: [flow_dep, cmocka_dep])
test('flow', exe, suite: 'unit')
exe = executable('flow_stories_test', 'stories_test.c', 'model.c', dependencies: flow_dep)
test('flow-stories', exe, suite: 'unit', timeout: 300)
