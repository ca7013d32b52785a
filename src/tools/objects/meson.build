objects_inc = declare_dependency(compile_args: '-I' + inc_root / 'objects')
objects_deps = [io_dep, tls_dep, crypto_dep, curl_dep, expat_dep, sodium_dep]
objects_src = files('cipher.c', 'common.c', 'folder.c', 'keyring.c', 'objects.c', 's3.c',
  's3_credentials.c', 's3_issuer_http.c', 's3_issuer_process.c', 's3_request.c', 's3_settings.c',
  's3_sign.c', 's3_xml.c', 'secret_file.c', 'transport.c')
objects_lib = static_library('objects', objects_src, dependencies: objects_deps + [objects_inc])
objects_dep = declare_dependency(link_with: objects_lib, dependencies: objects_deps + [objects_inc])
