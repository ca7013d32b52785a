state_inc = declare_dependency(compile_args: '-I' + inc_root / 'state')
state_deps = [base_dep, wire_dep, bolt_dep, mvcc_dep, auth_dep, crypto_dep]
state_src = files('alarms.c', 'apply.c', 'auth.c',
  'auth_disputes.c', 'default_bump.c',
  'deletion.c', 'entry.c', 'history.c', 'ids.c', 'lease_apply.c',
  'member_urls.c', 'members.c', 'members_json.c', 'members_store.c', 'members_v2.c', 'op_metrics.c', 'origin.c', 'request.c', 'request_name.c', 'snapshot.c', 'snapshot_load.c', 'state.c',
  'snapshot_stream.c', 'txn.c', 'v2_account.c', 'v2_history.c', 'v2_history_json.c', 'v2_legacy.c',
  'v2_tree.c', 'v2_tree_apply.c', 'version_page.c')
state_lib = static_library('state', state_src, dependencies: state_deps + [state_inc])
state_dep = declare_dependency(link_with: state_lib, dependencies: state_deps + [state_inc])
