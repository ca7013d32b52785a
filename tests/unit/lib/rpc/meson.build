# unit tests of src/lib/rpc
rpc_pair = static_library('rpc_pair', 'pair.c', 'pages.c', 'raw.c', dependencies: [rpc_dep, cmocka_dep])
foreach name : ['bad_calls', 'call', 'flood', 'formats', 'http1', 'http1_fetch', 'http2', 'data_source', 'pings', 'window']
  test('rpc-' + name, executable('rpc_' + name + '_test', name + '_test.c',
    link_with: rpc_pair, dependencies: [rpc_dep, cmocka_dep]), suite: 'unit', timeout: 120)
endforeach
test('rpc-pool', executable('rpc_pool_test', 'pool_test.c', dependencies: [rpc_dep, cmocka_dep]),
  suite: ['unit', 'plain', 'ordinary'])
rpc_programs = {}
foreach name : ['measure', 'serve']
  rpc_programs += {name: executable('rpc_' + name, name + '.c', link_with: rpc_pair,
    dependencies: [rpc_dep, cmocka_dep])}
endforeach
test('rpc-real-clients', python, args: [files('real_clients_test.py'), rpc_programs['serve']],
  suite: 'unit', timeout: 120, is_parallel: false)
