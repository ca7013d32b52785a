foreach name : [
  'revlog_checkpoint_test',
  'revlog_read_test',
  'revlog_scan_test',
  'tail_test',
]
  exe = executable('mvcc_' + name, name + '.c', dependencies: [watch_dep, doubles_dep, cmocka_dep],
    include_directories: include_directories('../mvcc'))
  test('mvcc_' + name, exe, suite: ['unit'] + (name == 'tail_test' ? ['threads'] : []), timeout: 120)
endforeach
