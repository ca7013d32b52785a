bolt_inc = declare_dependency(compile_args: '-I' + inc_root / 'bolt')
bolt_deps = [base_dep]
bolt_src = files('check.c', 'reader.c', 'writer.c')
bolt_lib = static_library('bolt', bolt_src, dependencies: bolt_deps + [bolt_inc])
bolt_dep = declare_dependency(link_with: bolt_lib, dependencies: bolt_deps + [bolt_inc])
