revlog_inc = declare_dependency(compile_args: '-I' + inc_root / 'revlog')
revlog_deps = [index_dep, wire_dep]
revlog_src = files(
  'checkpoint_reader.c',
  'checkpoint_writer.c',
  'cleaning.c',
  'frame.c',
  'key_value.c',
  'record.c',
  'revlog.c',
  'segment.c',
  'segment_format.c',
  'segment_writer.c',
  'slice.c',
  'tail.c',
  'tombstones.c',
  'verify.c',
)
revlog_lib = static_library('revlog', revlog_src, dependencies: revlog_deps + [revlog_inc])
revlog_dep = declare_dependency(link_with: revlog_lib, dependencies: revlog_deps + [revlog_inc])
