# unit tests of src/consensus/peer
peer_net = static_library('peer_net', 'messages.c', 'net.c', 'pair.c', dependencies: [peer_dep, cmocka_dep])
foreach name : ['asked', 'peers', 'stream']
  test('peer-' + name, executable('peer_' + name + '_test', name + '_test.c',
    link_with: peer_net, dependencies: [peer_dep, cmocka_dep]), suite: 'unit', timeout: 120)
endforeach
test('peer-idle', executable('peer_idle_test', 'idle_test.c', link_args: '-Wl,--wrap=clock_mono_ns',
  dependencies: [peer_dep, cmocka_dep]), suite: 'unit')
peer_follower = executable('peer_follower', 'follower.c', dependencies: [peer_dep])
test('peer-real-etcd', python, args: [files('real_etcd_test.py'), peer_follower], suite: 'unit',
  timeout: 120, is_parallel: false)
