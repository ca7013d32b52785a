mvcc_inc = declare_dependency(compile_args: '-I' + inc_root / 'mvcc')
mvcc_deps = [revlog_dep, coracle_proto_dep]
mvcc_src = files(
  'dump.c',
  'hash.c',
  'hash_base.c',
  'hash_job.c',
  'range.c',
  'range_read.c',
  'range_sort.c',
  'reader.c',
  'store.c',
  'store_bucket.c',
  'store_checkpoint.c',
  'store_compact.c',
  'store_import.c',
  'store_open.c',
  'store_peek.c',
  'store_space.c',
  'store_txn.c',
  'usage_message.c',
  'usage_tally.c',
  'usage_walk.c',
  'view.c',
  'view_pin.c',
)
mvcc_lib = static_library('mvcc', mvcc_src, dependencies: mvcc_deps + [mvcc_inc])
mvcc_dep = declare_dependency(link_with: mvcc_lib, dependencies: mvcc_deps + [mvcc_inc])
