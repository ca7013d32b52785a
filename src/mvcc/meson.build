mvcc_inc = declare_dependency(compile_args: '-I' + inc_root / 'mvcc')
mvcc_deps = [base_dep, wire_dep]
mvcc_src = files(
  'checkpoint_reader.c',
  'checkpoint_writer.c',
  'cleaning.c',
  'dump.c',
  'frame.c',
  'hash.c',
  'hash_base.c',
  'hash_job.c',
  'index.c',
  'index_cursor.c',
  'index_load.c',
  'index_region.c',
  'index_retire.c',
  'index_slab.c',
  'index_tree.c',
  'index_tree_edit.c',
  'range.c',
  'range_sort.c',
  'record.c',
  'revlog.c',
  'revlog_memory.c',
  'segment.c',
  'segment_format.c',
  'segment_writer.c',
  'store.c',
  'store_bucket.c',
  'store_checkpoint.c',
  'store_compact.c',
  'store_import.c',
  'store_open.c',
  'store_txn.c',
  'tail.c',
  'tombstones.c',
  'view.c',
  'view_kv.c',
  'view_pin.c',
  'watch.c',
  'watch_chunk.c',
  'watch_event.c',
  'watch_keep.c',
  'watch_match.c',
  'watch_table.c',
  'watch_walk.c',
)
if mvcc_src.length() > 0
  mvcc_lib = static_library('mvcc', mvcc_src, dependencies: mvcc_deps + [mvcc_inc])
  mvcc_dep = declare_dependency(link_with: mvcc_lib, dependencies: mvcc_deps + [mvcc_inc])
else
  mvcc_dep = declare_dependency(dependencies: mvcc_deps + [mvcc_inc])
endif
