one_deps = [base_dep]
other_deps = [one_dep]
