credentials_inc = declare_dependency(compile_args: '-I' + inc_root / 'credentials')
crypt_dep = dependency('libxcrypt', static: static)
credentials_deps = [io_dep, wire_dep, crypto_dep, crypt_dep]
credentials_src = files('fair_queue.c', 'jwt.c', 'jwt_key.c', 'login_cache.c', 'password.c', 'password_pool.c',
  'token_options.c')
credentials_lib = static_library('credentials', credentials_src,
  dependencies: credentials_deps + [credentials_inc])
credentials_dep = declare_dependency(link_with: credentials_lib,
  dependencies: credentials_deps + [credentials_inc])
