foreach name : ['text', 'flags']
  test('ctl-' + name, executable('ctl_' + name + '_test', name + '_test.c',
    dependencies: [etcdctl_dep, cmocka_dep]), suite: 'unit')
endforeach
