# unit tests of src/lib/observe
test('observe-stack-sampler', executable('observe_stack_sampler_test', 'stack_sampler_test.c',
  dependencies: [observe_dep]), suite: 'unit', timeout: 120)
