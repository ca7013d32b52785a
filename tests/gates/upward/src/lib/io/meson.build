io_deps = [base_dep]
