# A fuzz target is one line here, one file with LLVMFuzzerTestOneInput(), and a
# folder corpus/<name>/ of seeds (may be missing); dict/<name>, where it is there,
# holds words that libFuzzer puts together. A build with -Dfuzz=true
# (clang) makes libFuzzer programs of them; any other replays the seeds and
# fuzz_mutations mutations of them, the same ones each time, as a test. A slow
# target has its own number of mutations as the third item of its line.
fuzz_targets = {}
fuzz_targets += {'v2_request': [files('v2_request.c'), [v2_dep]]}
fuzz_targets += {'front_calls': [files('front_calls.c', 'front_member.c'), [server_dep], 600]}
fuzz_targets += {'base_duration': [files('base_duration.c'), [base_dep]]}
fuzz_targets += {'client_endpoint': [files('client_endpoint.c'), [client_dep]]}
fuzz_targets += {'client_snapshot': [files('client_snapshot.c'), [etcdctl_dep]]}
fuzz_targets += {'client_text': [files('client_text.c'), [etcdctl_dep]]}
fuzz_targets += {'proxy_messages': [files('proxy_messages.c'), [proxy_dep]]}
fuzz_targets += {'discovery_srv': [files('discovery_srv.c'), [discovery_dep]]}
foreach name : ['flags', 'yaml', 'cluster_list']
  fuzz_targets += {'server_' + name: [files('server_' + name + '.c'), [server_dep]]}
endforeach
fuzz_targets += {'doctor_reports': [files('doctor_reports.c'), [doctor_dep], 5000]}
fuzz_targets += {'datadir_mark': [files('datadir_mark.c'), [datadir_dep]]}
foreach name : ['append', 'message', 'post', 'answers', 'claim', 'snapshot']
  fuzz_targets += {'peer_' + name: [files('peer_' + name + '.c'), [peer_dep]]}
endforeach
fuzz_targets += {'raft_conf_change': [files('raft_conf_change.c'), [raft_dep]]}
fuzz_targets += {'credentials_token': [files('credentials_token.c'), [credentials_test_dep]]}
fuzz_targets += {'backup_moment': [files('backup_moment.c') + backup_moment_src, [etcdctl_dep]]}
fuzz_targets += {'objects_cipher': [files('objects_cipher.c'), [objects_dep]]}
fuzz_targets += {'observe_text': [files('observe_text.c'), [observe_dep]]}
fuzz_targets += {'objects_answer': [files('objects_answer.c'), [objects_dep]]}
fuzz_targets += {'backup_settings': [files('backup_settings.c', '../../src/cmd/backup/settings_file.c'), [etcdctl_dep]]}
fuzz_targets += {'config_service': [files('config_service.c'), [config_dep]]}
fuzz_targets += {'rpc_target': [files('rpc_target.c'), [rpc_dep]]}
fuzz_targets += {'rpc_websocket': [files('rpc_websocket.c'), [websocket_dep], 5000]}
fuzz_targets += {'raft_step': [files('raft_step.c'), [raft_dep, doubles_dep]]}
fuzz_targets += {'tls_certificate': [files('tls_certificate.c'), [tls_dep]]}
fuzz_targets += {'tls_chain': [files('tls_chain.c'), [tls_dep], 500]}
fuzz_targets += {'tls_records': [files('tls_records.c'), [tls_dep], 100]}
foreach name : ['rpc_framing', 'rpc_limits', 'rpc_open_body']
  fuzz_targets += {name: [files(name + '.c'), [websocket_dep], 2000]}
endforeach
fuzz_targets += {'wire_decode': [files('wire_decode.c'), [wire_test_dep]]}
fuzz_targets += {'wire_json': [files('wire_json.c'), [wire_test_dep]]}
fuzz_targets += {'wire_json_tree': [files('wire_json_tree.c'), [wire_dep], 5000]}
fuzz_targets += {'v2_account': [files('v2_account.c'), [v2_dep]]}
fuzz_targets += {'wal_codec': [files('wal_codec.c'), [wal_dep]]}
fuzz_targets += {'wal_snap_file': [files('wal_snap_file.c'), [wal_dep]]}
fuzz_targets += {'wal_replay': [files('wal_replay.c'), [wal_dep]]}
fuzz_targets += {'state_apply': [files('state_apply.c'), [state_dep]]}
fuzz_targets += {'state_history': [files('state_history.c'), [state_dep]]}
fuzz_targets += {'state_token': [files('state_token.c'), [state_dep]]}
fuzz_targets += {'state_v2_store': [files('state_v2_store.c'), [state_dep]]}
fuzz_targets += {'storage_sorter': [files('storage_sorter.c'), [storage_dep], 2000]}
fuzz_targets += {'bolt_file': [files('bolt_file.c'), [bolt_dep]]}
fuzz_targets += {'archive_read': [files('archive_read.c'), [archive_dep], 3000]}
fuzz_targets += {'state_snapshot_load': [files('state_snapshot_load.c'), [state_dep]]}
fuzz_targets += {'state_snapshot_stream': [files('state_snapshot_stream.c'), [state_dep]]}
foreach name : ['mvcc_checkpoint', 'mvcc_rows', 'mvcc_segment']
  fuzz_targets += {name: [files(name + '.c'), [mvcc_dep]]}
endforeach
foreach name : ['rpc_client', 'rpc_http1', 'rpc_http2']
  fuzz_targets += {name: [files(name + '.c'), [rpc_dep]]}
endforeach

fuzz_mutations = 20000
fuzz_seconds = 60
# By default libFuzzer reports a failed check with status 77, which Meson counts as skipped.
fuzz_options = ['-error_exitcode=1', '-max_total_time=@0@'.format(fuzz_seconds), '-rss_limit_mb=2048', '-timeout=10']
fuzz_driver = files('replay.c')
# One decoder of each border: clients, members, the log, the store and backups.
fuzz_essentials = ['wire_decode', 'peer_message', 'wal_replay', 'mvcc_segment', 'archive_read']
foreach name, target : fuzz_targets
  tier = name in fuzz_essentials ? 'essential' : 'ordinary'
  corpus = meson.current_source_dir() / 'corpus' / name
  if get_option('fuzz')
    exe = executable('fuzz_' + name, target[0], dependencies: target[1],
      link_args: '-fsanitize=fuzzer')
    new = meson.current_build_dir() / 'found_' + name
    run_command('mkdir', '-p', new, check: true)
    seeds = run_command('find', corpus, '-maxdepth', '0', check: false).returncode() == 0 ? [corpus] : []
    dict = meson.current_source_dir() / 'dict' / name
    words = run_command('test', '-f', dict, check: false).returncode() == 0 ? ['-dict=' + dict] : []
    test('fuzz-' + name, exe, suite: ['fuzz', tier], timeout: fuzz_seconds + 60,
      args: words + fuzz_options + [new] + seeds)
  else
    exe = executable('fuzz_' + name, target[0] + fuzz_driver, dependencies: target[1] + [base_dep])
    test('fuzz-' + name, exe, suite: ['fuzz', tier], timeout: 120,
      args: [corpus, target.get(2, fuzz_mutations).to_string()])
  endif
endforeach
