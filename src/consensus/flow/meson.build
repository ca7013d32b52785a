flow_inc = declare_dependency(compile_args: '-I' + inc_root / 'flow')
flow_deps = [base_dep]
flow_src = files('flow.c', 'turns.c', 'window.c')
flow_lib = static_library('flow', flow_src, dependencies: flow_deps + [flow_inc])
flow_dep = declare_dependency(link_with: flow_lib, dependencies: flow_deps + [flow_inc])
