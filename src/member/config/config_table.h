/* Every setting of the server, one row each: kind, field of struct config, flag name,
 * default, key of the configuration file (NULL: same as the flag, "-": none), standing, meaning.
 * Included several times by config.h and config.c; so no include guard.
 * After a change, run scripts/references.py to update the manual.
 * Facts (names, types, defaults, keys) are those of etcd 3.7.
 *
 * Standing: LIVE has its effect. INERT is accepted and needs nothing here: it tunes a part that
 * this server does not have (a B+tree file, Go's runtime). SECRET is live, and no message
 * quotes its value. */

/* member */
X(STR, name, "name", "default", NULL, LIVE, "member name")
X(STR, data_dir, "data-dir", "", NULL, LIVE, "data directory; empty means NAME.etcd")
X(STR, wal_dir, "wal-dir", "", NULL, LIVE,
  "directory of the write-ahead log, if outside the data directory")
X(BOOL, snap_db_placeholder, "snap-db-placeholder", "false", NULL, LIVE,
  "keep a file without data at member/snap/db, for start scripts that test for it")
X(UINT, snapshot_count, "snapshot-count", "10000", NULL, LIVE, "applied entries between snapshots")
X(UINT, heartbeat_interval_ms, "heartbeat-interval", "100", NULL, LIVE,
  "time between the leader's heartbeats, in ms")
X(UINT, election_timeout_ms, "election-timeout", "1000", NULL, LIVE,
  "election timeout in ms; from 5 heartbeats to 50000")
X(BOOL, initial_election_tick_advance, "initial-election-tick-advance", "true", NULL, LIVE,
  "shorten the wait for the first election after a start")
X(URLS, listen_peer_urls, "listen-peer-urls", "http://localhost:2380", NULL, LIVE,
  "URLs to listen on for members; each host is an IP address or localhost")
X(URLS, listen_client_urls, "listen-client-urls", "http://localhost:2379", NULL, LIVE,
  "URLs to listen on for clients; needs advertise-client-urls")
X(URLS, listen_client_http_urls, "listen-client-http-urls", "", NULL, LIVE,
  "URLs to listen on for HTTP clients; listen-client-urls then serve only gRPC")
X(URLS, listen_metrics_urls, "listen-metrics-urls", "", NULL, LIVE,
  "additional URLs that serve only metrics and health")
X(UINT, max_snapshots, "max-snapshots", "5", NULL, INERT, "snapshot files kept")
X(UINT, max_wals, "max-wals", "5", NULL, INERT, "log files kept")
X(INT, quota_backend_bytes, "quota-backend-bytes", "0", NULL, LIVE,
  "maximum size of the data in use, in bytes; 0 is 2 GiB, negative is no limit")
X(STR, freelist_type, "backend-bbolt-freelist-type", "", NULL, INERT,
  "freelist of etcd's store file")
X(DURATION, backend_batch_interval_ns, "backend-batch-interval", "0s", NULL, INERT,
  "longest time before the store commits")
X(INT, backend_batch_limit, "backend-batch-limit", "0", NULL, INERT,
  "operations before the store commits")
X(UINT, max_txn_ops, "max-txn-ops", "128", NULL, LIVE,
  "maximum number of operations in a transaction")
X(UINT, max_request_bytes, "max-request-bytes", "1572864", NULL, LIVE,
  "largest client request in bytes; more than 128 MiB counts as 128 MiB")
X(INT, client_threads, "client-threads", "-1", NULL, LIVE,
  "threads that serve clients, from 0 to 32; -1 chooses by the number of CPUs")
X(UINT, max_concurrent_streams, "max-concurrent-streams", "4294967295", NULL, LIVE,
  "maximum number of open calls on one client connection")
X(DURATION, keepalive_min_ns, "grpc-keepalive-min-time", "5s", NULL, LIVE,
  "shortest time allowed between a client's pings")
X(DURATION, keepalive_interval_ns, "grpc-keepalive-interval", "2h0m0s", NULL, LIVE,
  "time between the server's pings; 0 is off")
X(DURATION, keepalive_timeout_ns, "grpc-keepalive-timeout", "20s", NULL, LIVE,
  "timeout for the answer to a ping")
X(BOOL, socket_reuse_port, "socket-reuse-port", "false", "socket-options.reuse-port", LIVE,
  "SO_REUSEPORT on listeners")
X(BOOL, socket_reuse_address, "socket-reuse-address", "false", "socket-options.reuse-address", LIVE,
  "SO_REUSEADDR on listeners")
X(DURATION, raft_read_timeout_ns, "raft-read-timeout", "5s", "-", LIVE,
  "read timeout of member connections; at least 5s")
X(DURATION, raft_write_timeout_ns, "raft-write-timeout", "5s", "-", LIVE,
  "write timeout of member connections; at least 5s")
X(INT, max_learners, "max-learners", "1", NULL, LIVE, "maximum number of learners")
X(STR, learner_role, "learner-role", "", NULL, LIVE,
  "what this member does as a learner: wait, promote or replica; empty means promote with join, "
  "and wait without")
X(UINT, snapshot_catchup_entries, "snapshot-catchup-entries", "5000", NULL, LIVE,
  "log entries kept for slow members")
X(BOOL, memory_mlock, "memory-mlock", "false", NULL, LIVE, "lock the store in memory")

/* cluster */
X(URLS, advertise_peer_urls, "initial-advertise-peer-urls", "http://localhost:2380", NULL, LIVE,
  "URLs at which other members reach this one")
X(STR, initial_cluster, "initial-cluster", "", NULL, LIVE, "NAME=URL list of the initial members")
X(STR, initial_cluster_state, "initial-cluster-state", "new", NULL, LIVE,
  "new to bootstrap a cluster, existing to join one")
X(URLS, join, "join", "", NULL, LIVE,
  "peer URLs of members of the cluster to join; takes the place of initial-cluster and its state")
X(STR, initial_cluster_token, "initial-cluster-token", "etcd-cluster", NULL, LIVE,
  "distinguishes clusters with the same URLs; must be equal on all members")
X(URLS, advertise_client_urls, "advertise-client-urls", "http://localhost:2379", NULL, LIVE,
  "URLs at which clients reach this member")
X(STR, discovery_srv, "discovery-srv", "", NULL, LIVE,
  "DNS domain whose SRV records name the members")
X(STR, discovery_srv_name, "discovery-srv-name", "", NULL, LIVE, "suffix of the SRV service names")
X(STRS, discovery_endpoints, "discovery-endpoints", "", "discovery-config.client.endpoints", LIVE,
  "the cluster that serves as discovery service")
X(STR, discovery_token, "discovery-token", "", "discovery-config.token", LIVE,
  "name of the new cluster at the discovery service")
X(DURATION, discovery_dial_timeout_ns, "discovery-dial-timeout", "2s",
  "discovery-config.client.dial-timeout", LIVE, "timeout for connecting to the discovery service")
X(DURATION, discovery_request_timeout_ns, "discovery-request-timeout", "5s",
  "discovery-config.client.request-timeout", LIVE,
  "timeout for each request to the discovery service")
X(DURATION, discovery_keepalive_time_ns, "discovery-keepalive-time", "2s",
  "discovery-config.client.keepalive-time", LIVE,
  "idle time after which the discovery service is pinged")
X(DURATION, discovery_keepalive_timeout_ns, "discovery-keepalive-timeout", "6s",
  "discovery-config.client.keepalive-timeout", LIVE,
  "timeout for the discovery service to answer a ping")
X(BOOL, discovery_insecure_transport, "discovery-insecure-transport", "true",
  "discovery-config.client.secure.insecure-transport", LIVE,
  "if false, discovery endpoints without a scheme use TLS")
X(BOOL, discovery_skip_verify, "discovery-insecure-skip-tls-verify", "false",
  "discovery-config.client.secure.insecure-skip-tls-verify", LIVE,
  "accept any certificate of the discovery service")
X(STR, discovery_cert, "discovery-cert", "", "discovery-config.client.secure.cert", LIVE,
  "client certificate for the discovery service")
X(STR, discovery_key, "discovery-key", "", "discovery-config.client.secure.key", LIVE,
  "private key of discovery-cert")
X(STR, discovery_cacert, "discovery-cacert", "", "discovery-config.client.secure.cacert", LIVE,
  "CA file to verify the discovery service")
X(STR, discovery_user, "discovery-user", "", "discovery-config.client.auth.username", LIVE,
  "user at the discovery service")
X(STR, discovery_password, "discovery-password", "", "discovery-config.client.auth.password",
  SECRET, "password of discovery-user")
X(STR, discovery_fallback, "discovery-fallback", "exit", "-", INERT,
  "what follows a failed discovery: exit")
X(BOOL, strict_reconfig_check, "strict-reconfig-check", "true", NULL, LIVE,
  "refuse membership changes that would lose the quorum")
X(BOOL, pre_vote, "pre-vote", "true", NULL, LIVE, "start an election only if a majority would vote")
X(BOOL, decline_without_leader, "decline-without-leader", "true", NULL, LIVE,
  "after three election timeouts without a leader, reject requests so that clients fail over")
X(BOOL, fast_failover, "fast-failover", "true", NULL, LIVE,
  "replace a dead leader at once, and transfer leadership away from a member with bad links")
X(BOOL, disk_failover, "disk-failover", "true", NULL, LIVE,
  "transfer leadership away from this member if its disk hangs, is full or cannot be read")
X(STR, auto_compaction_retention, "auto-compaction-retention", "0", NULL, LIVE,
  "history to keep, as hours, a duration or revisions; 0 turns automatic compaction off")
X(STR, auto_compaction_mode, "auto-compaction-mode", "periodic", NULL, LIVE, "periodic or revision")
X(UINT, auto_compaction_at_quota, "auto-compaction-at-quota", "0", NULL, LIVE,
  "compact when this percentage of the quota is in use, and clear the NOSPACE alarm; 0 is off")
X(DURATION, auto_compaction_keep_ns, "auto-compaction-keep", "5m0s", NULL, LIVE,
  "history that auto-compaction-at-quota always retains")
X(STR, v2_deprecation, "v2-deprecation", "write-only", NULL, INERT,
  "stage of the old API; has no effect")
X(STR, cluster_version_max, "cluster-version-max", "", NULL, LIVE,
  "highest version this member raises the cluster to, such as 3.6; empty: its own")
X(BOOL, enable_v2, "enable-v2", "false", NULL, LIVE, "serve the keys API of etcd 2")

/* security */
X(STR, cert_file, "cert-file", "", "client-transport-security.cert-file", LIVE,
  "certificate of the client port")
X(STR, key_file, "key-file", "", "client-transport-security.key-file", LIVE,
  "private key of cert-file")
X(STR, client_cert_file, "client-cert-file", "", "client-transport-security.client-cert-file", LIVE,
  "checked but not used, because the JSON gateway needs no certificate")
X(STR, client_key_file, "client-key-file", "", "client-transport-security.client-key-file", LIVE,
  "private key of client-cert-file")
X(BOOL, client_cert_auth, "client-cert-auth", "false", "client-transport-security.client-cert-auth",
  LIVE, "require client certificates (mTLS)")
X(STR, client_crl_file, "client-crl-file", "", "ClientTLSInfo.CRLFile", LIVE,
  "revocation list (CRL) for clients' certificates")
X(STRS, client_allowed_hostname, "client-cert-allowed-hostname", "",
  "client-transport-security.allowed-hostname", LIVE, "host names allowed in client certificates")
X(STRS, client_allowed_cn, "client-cert-allowed-cn", "", "client-transport-security.allowed-cn",
  LIVE, "common names allowed in client certificates")
X(BOOL, metrics_skip_san, "metrics-skip-client-san-verification", "false",
  "client-transport-security.skip-client-san-verification", LIVE,
  "on https metrics URLs, do not compare a client's certificate with its address")
X(STR, trusted_ca_file, "trusted-ca-file", "", "client-transport-security.trusted-ca-file", LIVE,
  "CA file to verify clients' certificates")
X(BOOL, auto_tls, "auto-tls", "false", "client-transport-security.auto-tls", LIVE,
  "use a self-signed certificate on the client port")
X(STR, peer_cert_file, "peer-cert-file", "", "peer-transport-security.cert-file", LIVE,
  "certificate of the peer port")
X(STR, peer_key_file, "peer-key-file", "", "peer-transport-security.key-file", LIVE,
  "private key of peer-cert-file")
X(STR, peer_client_cert_file, "peer-client-cert-file", "",
  "peer-transport-security.client-cert-file", LIVE,
  "certificate for dialling members, if not peer-cert-file")
X(STR, peer_client_key_file, "peer-client-key-file", "", "peer-transport-security.client-key-file",
  LIVE, "private key of peer-client-cert-file")
X(BOOL, peer_client_cert_auth, "peer-client-cert-auth", "false",
  "peer-transport-security.client-cert-auth", LIVE, "require peer certificates (mTLS)")
X(STR, peer_trusted_ca_file, "peer-trusted-ca-file", "", "peer-transport-security.trusted-ca-file",
  LIVE, "CA file to verify members' certificates")
X(STRS, peer_allowed_cn, "peer-cert-allowed-cn", "", "peer-transport-security.allowed-cn", LIVE,
  "names allowed in members' certificates")
X(STRS, peer_allowed_hostname, "peer-cert-allowed-hostname", "",
  "peer-transport-security.allowed-hostname", LIVE, "host names allowed in members' certificates")
X(BOOL, peer_skip_san, "peer-skip-client-san-verification", "false",
  "peer-transport-security.skip-client-san-verification", LIVE,
  "do not compare a connecting member's certificate with its address")
X(BOOL, peer_auto_tls, "peer-auto-tls", "false", "peer-transport-security.auto-tls", LIVE,
  "use a self-signed certificate on the peer port")
X(UINT, self_signed_validity_years, "self-signed-cert-validity", "1", NULL, LIVE,
  "years that self-signed certificates last")
X(STR, peer_crl_file, "peer-crl-file", "", "PeerTLSInfo.CRLFile", LIVE,
  "revocation list (CRL) for members' certificates")
X(STRS, cipher_suites, "cipher-suites", "", NULL, LIVE, "TLS cipher suites")
X(STRS, cors, "cors", "", NULL, LIVE, "origins of web pages that may call the member; * allows all")
X(STRS, host_whitelist, "host-whitelist", "*", NULL, LIVE, "host names accepted on plain HTTP")
X(STR, tls_min_version, "tls-min-version", "TLS1.2", NULL, LIVE, "TLS1.2 or TLS1.3")
X(STR, tls_max_version, "tls-max-version", "", NULL, LIVE, "TLS1.2, TLS1.3 or empty")
X(BOOL, strict_guards, "strict-guards", "true", NULL, LIVE,
  "refuse to start if a security setting has no effect")
X(STR, auth_token, "auth-token", "simple", NULL, LIVE,
  "kind of login token: simple, jwt with options, or empty")
X(UINT, bcrypt_cost, "bcrypt-cost", "10", NULL, LIVE, "cost of password hashes, from 4 to 31")
X(STR, audit_log, "audit-log", "", NULL, LIVE,
  "file that records changes and denied requests; `log` means the member's log")
X(UINT, auth_token_ttl_s, "auth-token-ttl", "300", NULL, LIVE,
  "seconds after its last use until a simple token expires")

/* logs, metrics and traces */
X(BOOL, enable_pprof, "enable-pprof", "false", NULL, LIVE,
  "serve CPU and memory profiles at /debug/pprof/")
X(STR, metrics, "metrics", "basic", NULL, LIVE, "detail of the metrics: basic or extensive")
X(BOOL, distributed_tracing, "enable-distributed-tracing", "false", NULL, LIVE,
  "send OpenTelemetry traces")
X(STR, tracing_address, "distributed-tracing-address", "localhost:4317", NULL, LIVE,
  "address of the OpenTelemetry collector")
X(STR, tracing_service, "distributed-tracing-service-name", "etcd", NULL, LIVE,
  "service name in traces")
X(STR, tracing_instance, "distributed-tracing-instance-id", "", NULL, LIVE, "instance ID in traces")
X(INT, tracing_rate, "distributed-tracing-sampling-rate", "0", NULL, LIVE,
  "number of calls to trace out of a million")
X(STR, logger, "logger", "zap", NULL, LIVE, "kind of logger; zap")
X(STRS, log_outputs, "log-outputs", "default", NULL, LIVE,
  "default, stdout, stderr, systemd/journal or file paths")
X(STR, log_level, "log-level", "info", NULL, LIVE, "debug, info, warn, error, panic, fatal")
X(STR, log_format, "log-format", "json", NULL, LIVE, "json or console")
X(BOOL, log_rotation, "enable-log-rotation", "false", NULL, LIVE, "rotate the log file")
X(STR, log_rotation_json, "log-rotation-config-json",
  "{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": false, \"compress\": false}",
  NULL, LIVE, "settings of the log rotation, as JSON")
X(DURATION, warning_apply_ns, "warning-apply-duration", "100ms", NULL, LIVE,
  "warn if applying a request takes longer")
X(DURATION, warning_unary_ns, "warning-unary-request-duration", "300ms", NULL, LIVE,
  "warn if a call takes longer")

/* other settings */
X(STR, config_file, "config-file", "", "-", LIVE,
  "YAML or JSON file; other flags and the environment are then ignored")
X(BOOL, version, "version", "false", "-", LIVE, "print the version and exit")
X(BOOL, force_new_cluster, "force-new-cluster", "false", NULL, LIVE,
  "restart as a single-member cluster, for disaster recovery")
X(INT, force_bump, "force-new-cluster-bump-amount", "-1", NULL, LIVE,
  "add this to the revision if a forced start removes voters; 0 keeps the revision; -1 adds 200 "
  "million")
X(BOOL, unsafe_no_fsync, "unsafe-no-fsync", "false", NULL, LIVE,
  "never sync to disk; a crash of the host can lose acknowledged writes")
X(BOOL, enable_gateway, "enable-grpc-gateway", "true", NULL, LIVE, "serve the JSON gateway")
X(DURATION, corrupt_check_ns, "corrupt-check-time", "0s", NULL, LIVE,
  "how often to compare the members' data; 0 is off; if not set, every 10 minutes from cluster "
  "version 3.6 on")
X(DURATION, scrub_interval_ns, "scrub-interval", "24h0m0s", NULL, LIVE,
  "time in which every stored byte is read from the disk and checked; 0 is off")
X(STR, auto_repair, "auto-repair", "store", NULL, LIVE,
  "off; store: replace a damaged store by the leader's; all: also rejoin under a new ID if the "
  "data is lost, or the log is damaged")
X(DURATION, compact_hash_check_ns, "compact-hash-check-time", "1m0s", NULL, LIVE,
  "how often to compare hashes of compactions")
X(INT, compaction_batch_limit, "compaction-batch-limit", "0", NULL, INERT,
  "revisions in a step of compaction")
X(DURATION, compaction_sleep_ns, "compaction-sleep-interval", "0s", NULL, INERT,
  "pause between steps of compaction")
X(DURATION, watch_progress_ns, "watch-progress-notify-interval", "0s", NULL, LIVE,
  "how often watches report progress; 0 is 10m, and the minimum is 100ms")
X(DURATION, downgrade_check_ns, "downgrade-check-time", "5s", NULL, INERT,
  "how often the leader checks whether a downgrade has finished")
X(UINT, bootstrap_defrag_mb, "bootstrap-defrag-threshold-megabytes", "0", NULL, INERT,
  "defragment at the start")
X(GATES, feature_gates, "feature-gates", "", NULL, LIVE, "GATE=true|false list")
