raft_deps = [base_dep]
