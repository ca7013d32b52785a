datadir_inc = declare_dependency(compile_args: '-I' + inc_root / 'datadir')
datadir_deps = [config_dep, credentials_dep, storage_dep, peer_dep, discovery_dep]
datadir_src = files(
  'boot.c',
  'boot_paths.c',
  'condemned.c',
  'damage.c',
  'discover.c',
  'evidence.c',
  'force_mark.c',
  'force_new.c',
  'founding.c',
  'import.c',
  'join.c',
  'lineage.c',
  'log_metadata.c',
  'log_replay.c',
  'namesake.c',
  'observation.c',
  'opened_store.c',
  'placeholder.c',
  'remedy.c',
  'repair_record.c',
  'replacement.c',
  'replacement_mark.c',
  'restored.c',
  'staged_store.c',
  'start_table.c',
  'startup.c',
  'store_settings.c',
  'survey.c',
)
datadir_lib = static_library('datadir', datadir_src, dependencies: datadir_deps + [datadir_inc])
datadir_dep = declare_dependency(link_with: datadir_lib, dependencies: datadir_deps + [datadir_inc])
