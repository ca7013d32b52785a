library_inc = declare_dependency(compile_args: '-I' + inc_root / 'library')
library_deps = [client_dep]
library_src = files('connection.c', 'keys.c', 'lease.c', 'lock.c', 'monitor.c', 'result.c', 'status.c',
  'watch.c')
library_lib = static_library('library', library_src, dependencies: library_deps + [library_inc])
library_dep = declare_dependency(link_with: library_lib, dependencies: library_deps + [library_inc])

# scripts/package-library.sh installs this, also for `meson install`, and makes libcoracle.a.
libcoracle = []
if not static
  libcoracle = shared_library('coracle', link_whole: library_lib, dependencies: library_deps,
    soversion: 1, link_depends: 'libcoracle.map',
    # nodelete: a name's lookup may outlast coracle_close, and so dlclose.
    link_args: ['-Wl,-z,nodelete', '-Wl,--version-script=' + meson.current_source_dir() / 'libcoracle.map'])
endif
