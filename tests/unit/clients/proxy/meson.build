# unit tests of src/clients/proxy
foreach name : ['tcp_choice']
  test('proxy-' + name, executable('proxy_' + name + '_test', name + '_test.c',
    dependencies: [proxy_dep, cmocka_dep]), suite: 'unit')
endforeach
