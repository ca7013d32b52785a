# unit tests of src/lib/credentials
credentials_test_dep = declare_dependency(dependencies: credentials_dep,
  include_directories: include_directories('.'))
foreach name, suite : {'jwt': ['unit'], 'password': ['unit', 'threads']}
  test('credentials-' + name, executable('credentials_@0@_test'.format(name), name + '_test.c',
    dependencies: [credentials_test_dep, cmocka_dep]), suite: suite, timeout: 120)
endforeach
test('credentials-login_cache', executable('credentials_login_cache_test', 'login_cache_test.c',
  dependencies: [credentials_dep, cmocka_dep], link_args: '-Wl,--wrap=password_matches'), suite: 'unit')
