base_deps = [threads_dep]
