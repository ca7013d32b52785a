if not static
  executable('library-calls', 'library_calls.c', link_with: libcoracle, dependencies: library_inc)
endif
