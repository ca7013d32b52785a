# unit tests of src/lib/wire
wire_test_support = static_library('wire-test-support', 'support.c', proto_descriptor_list,
  dependencies: [wire_dep])
wire_test_dep = declare_dependency(link_with: wire_test_support,
  include_directories: include_directories('.'),
  dependencies: [wire_dep])
test('wire-facts', executable('wire_facts_test', 'facts_test.c',
    dependencies: [wire_test_dep, cmocka_dep]),
  args: [meson.project_source_root() / 'tests/facts', proto_descriptor_set],
  suite: 'unit')
foreach name : ['decode', 'encode', 'splice', 'json', 'json_tree', 'json_writer', 'numbers']
  exe = executable('wire_' + name + '_test', name + '_test.c', dependencies: [wire_test_dep, cmocka_dep])
  test('wire-' + name, exe, suite: 'unit', timeout: 60)
  if name == 'decode' # its bound on the stack holds only without sanitizers
    test('wire-decode-stack', exe, suite: ['unit', 'plain', 'ordinary'])
  endif
endforeach
