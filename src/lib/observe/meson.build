observe_inc = declare_dependency(compile_args: '-I' + inc_root / 'observe')
observe_deps = [base_dep, wire_dep, io_dep, observe_proto_dep, deflate_dep, m_dep]
observe_src = files(
  'audit_log.c',
  'gzip.c',
  'heap_profile.c',
  'journal.c',
  'log_outputs.c',
  'log_rotation.c',
  'profile.c',
  'profile_job.c',
  'runtime_metrics.c',
  'span.c',
  'stack_sampler.c',
  'symbols.c',
)
observe_lib = static_library('observe', observe_src, dependencies: observe_deps + [observe_inc])
observe_dep = declare_dependency(link_with: observe_lib, dependencies: observe_deps + [observe_inc])
