io_inc = declare_dependency(compile_args: '-I' + inc_root / 'io')
io_deps = [base_dep, uv_dep, crypto_dep]
io_src = files('address.c', 'background.c', 'bulk.c', 'child_output.c', 'dial.c', 'dir.c', 'disk.c', 'file.c',
  'listener.c', 'lookup.c', 'loop.c', 'marker.c', 'pace.c', 'path.c',
  'read_only.c', 'replace.c', 'resources.c', 'route.c', 'reverse.c', 'scrub.c',
  'socket.c', 'splice.c', 'standard_files.c', 'text_file.c', 'thread.c', 'worker.c')
if io_src.length() > 0
  io_lib = static_library('io', io_src, dependencies: io_deps + [io_inc],
    c_args: static ? '-DCORACLE_STATIC' : [])
  io_dep = declare_dependency(link_with: io_lib, dependencies: io_deps + [io_inc])
else
  io_dep = declare_dependency(dependencies: io_deps + [io_inc])
endif
