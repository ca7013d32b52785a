peer_inc = declare_dependency(compile_args: '-I' + inc_root / 'peer')
peer_deps = [rpc_dep, io_dep, tls_dep, wal_dep, replica_dep, coracle_proto_dep, m_dep]
peer_src = files('answers.c', 'auth_report.c', 'blob.c', 'report.c', 'claim.c', 'claims.c',
  'examiner.c', 'fetch.c', 'find.c', 'fitness.c', 'hashes.c', 'ident.c', 'learner_report.c',
  'leases.c', 'lobby.c', 'outdated.c', 'pages.c', 'peer.c', 'peer_conn.c', 'peer_metrics.c',
  'peer_set.c', 'peer_url.c', 'peers.c', 'pipeline.c', 'probe.c', 'questions.c', 'refusals.c', 'request.c',
  'response.c', 'send.c', 'serve.c', 'served.c', 'snapshot_head.c', 'snapshot_in.c', 'snapshot_out.c',
  'statistics.c', 'stream_decode.c', 'stream_encode.c', 'stream_in.c', 'stream_out.c', 'survey.c',
  'url_change.c', 'visit.c')
peer_lib = static_library('peer', peer_src, dependencies: peer_deps + [peer_inc])
peer_dep = declare_dependency(link_with: peer_lib, dependencies: peer_deps + [peer_inc])
