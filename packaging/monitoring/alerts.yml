# Alert rules for Prometheus. Each links to its runbook in the installed manual.
# They expect one job for each cluster, with "etcd" in its name.
groups:
  - name: coracle
    rules:
      - alert: EtcdMemberDown
        expr: up{job=~".*etcd.*"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }}."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#unreachable"

      # A learner that is down is known by what it said last.
      - alert: EtcdMajorityDown
        expr: |
          avg by (job) (
            up{job=~".*etcd.*"} unless on (job, instance) last_over_time(etcd_server_is_learner{job=~".*etcd.*"}[1d]) == 1
          ) <= 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Half or more of the voters of {{ $labels.job }} are down."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#no-leader"

      # Clusters of one or two members never have a member to spare.
      - alert: EtcdNoFailureTolerance
        expr: |
          max by (job) (coracle_failure_tolerance{job=~".*etcd.*"}) < 1
          and max by (job) (coracle_voters{job=~".*etcd.*"}) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot afford to lose another member."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#tolerance"

      - alert: EtcdNoHealthyMajority
        expr: max by (job) (coracle_failure_tolerance{job=~".*etcd.*"}) < 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Too few voters of {{ $labels.job }} are healthy for a quorum."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#tolerance"

      - alert: EtcdMemberUnhealthy
        expr: coracle_healthy{job=~".*etcd.*"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, but the cluster cannot count on it."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#tolerance"

      - alert: EtcdLearnerNotPromoted
        expr: etcd_server_is_learner{job=~".*etcd.*"} == 1 unless coracle_is_read_replica{job=~".*etcd.*"} == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is still a learner, and adds no redundancy."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#learner"

      - alert: EtcdNoLeader
        expr: etcd_server_has_leader{job=~".*etcd.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader and cannot serve writes."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#no-leader"

      - alert: EtcdPeerUnreachable
        expr: etcd_network_active_peers{job=~".*etcd.*"} == 0 and etcd_network_known_peers{job=~".*etcd.*"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot exchange messages with member {{ $labels.Remote }}."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#unreachable"

      - alert: EtcdLeaderChangesOften
        expr: increase(etcd_server_leader_changes_seen_total{job=~".*etcd.*"}[15m]) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} keeps changing."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#leader-changes"

      - alert: EtcdMemberBehind
        expr: max by (job, To) (coracle_peer_lag_entries{job=~".*etcd.*"}) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.To }} is {{ $value }} entries behind."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#lagging"

      # Its lag in entries, at the cluster's recent rate of entries.
      - alert: EtcdReplicaBehind
        expr: |
          max by (job, To) (coracle_peer_lag_entries{job=~".*etcd.*"} and coracle_peer_is_read_replica{job=~".*etcd.*"} == 1)
          / on (job) group_left max by (job) (rate(etcd_server_proposals_committed_total{job=~".*etcd.*"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Read replica {{ $labels.To }} is more than a second behind."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#replica-behind"

      # A client that gives up waiting for a lock or an election is no failure of the server.
      - alert: EtcdRequestsFailing
        expr: |
          sum by (job, instance) (rate(grpc_server_handled_total{job=~".*etcd.*", grpc_type="unary",
            grpc_method!~"Lock|Campaign",
            grpc_code=~"Unavailable|DeadlineExceeded|ResourceExhausted|Internal|DataLoss"}[5m]))
          / sum by (job, instance) (rate(grpc_server_handled_total{job=~".*etcd.*", grpc_type="unary"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#requests-failing"

      - alert: EtcdRequestsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(etcd_server_request_duration_seconds_bucket{job=~".*etcd.*", type=~"Range|Put|DeleteRange|.*Txn"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Requests to {{ $labels.instance }} take {{ $value | humanizeDuration }} (p99)."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#slow-request"

      - alert: EtcdDiskSlow
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*etcd.*"}[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Disk syncs on {{ $labels.instance }} take {{ $value | humanizeDuration }} (p99)."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#slow-disk"

      - alert: EtcdStoreExceedsMemory
        expr: coracle_problems{job=~".*etcd.*", kind="memory"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The store of {{ $labels.instance }} does not fit in memory, so lists and watches wait for the disk."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#memory"

      - alert: EtcdOverloaded
        expr: avg_over_time(coracle_overloaded{job=~".*etcd.*"}[5m]) > 0.2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets more writes than the disks or links can take."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#overload"

      - alert: EtcdDiskStalled
        expr: coracle_disk_stalled{job=~".*etcd.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} does not answer."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#disk-stalled"

      - alert: EtcdDiskFull
        expr: coracle_disk_full{job=~".*etcd.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#disk-full"

      - alert: EtcdQuotaNearlyUsed
        expr: |
          etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*etcd.*"}
          / (etcd_server_quota_backend_bytes{job=~".*etcd.*"} > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#quota"

      - alert: EtcdNoSpace
        expr: max by (job) (etcd_debugging_server_alarms{job=~".*etcd.*", alarm_type="NOSPACE"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes because of the alarm NOSPACE."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#no-space"

      - alert: EtcdCorruption
        expr: max by (job, server_id) (etcd_debugging_server_alarms{job=~".*etcd.*", alarm_type="CORRUPT"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data of member {{ $labels.server_id }} differs from the majority's."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#corrupt"

      - alert: EtcdHistoriesDiffer
        expr: max by (job) (coracle_peer_other_history{job=~".*etcd.*"} or coracle_problems{job=~".*etcd.*", kind="split-brain"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Members of {{ $labels.job }} hold different histories. The majority may have lost data."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#split-brain"

      - alert: EtcdOtherClusterCalls
        expr: coracle_problems{job=~".*etcd.*", kind="other-cluster"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A member of another cluster calls {{ $labels.instance }}. A cluster from before a recovery may still serve."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#other-cluster"

      - alert: EtcdFilesDamaged
        expr: coracle_files_damaged{job=~".*etcd.*"} == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged files, and has not repaired itself."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#damaged"

      - alert: EtcdFilesRepaired
        expr: |
          increase(coracle_store_repairs_total{job=~".*etcd.*"}[1h])
          + increase(coracle_files_mended_total{job=~".*etcd.*"}[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged files. Its disk may be failing."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#repaired"

      - alert: EtcdScrubOverdue
        expr: coracle_scrub_overdue{job=~".*etcd.*"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not checked all its files in time."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#scrub"

      - alert: EtcdMemberReplaced
        expr: time() - coracle_member_replaced_timestamp_seconds{job=~".*etcd.*"} < 3600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost its data, and has rejoined under a new ID."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#replaced"

      - alert: EtcdClockDrift
        expr: abs(coracle_peer_clock_offset_seconds{job=~".*etcd.*"}) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.instance }} and member {{ $labels.To }} differ."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#clock"

      # The member decides what is due.
      - alert: EtcdCertificateExpiring
        expr: |
          coracle_tls_certificate_expiry_seconds{job=~".*etcd.*"} and coracle_tls_certificate_expiring{job=~".*etcd.*"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#certificate-expiring"

      - alert: EtcdClientCertificateExpiring
        expr: min by (job, subject) (coracle_tls_client_certificate_expiry_seconds{job=~".*etcd.*"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the client {{ $labels.subject }} of {{ $labels.job }} expires in {{ $value | humanizeDuration }}."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#client-certificate"

      - alert: EtcdGuardIdle
        expr: coracle_idle_guards{job=~".*etcd.*"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A security setting of {{ $labels.instance }} has no effect."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#security-setting"

      - alert: EtcdCertificateRefused
        expr: coracle_tls_files_stale{job=~".*etcd.*"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its new {{ $labels.side }} certificate files."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#tls-files"

      - alert: EtcdFileDescriptorsLow
        expr: process_open_fds{job=~".*etcd.*"} / process_max_fds{job=~".*etcd.*"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#file-descriptors"

      # Before its first backup a host has none of the metrics below. Pods make no nightly backups.
      - alert: EtcdBackupMissing
        expr: |
          count by (host) (label_replace(up{job=~".*etcd.*", pod=""}, "host", "$1", "instance", "(.*?)(:[0-9]+)?"))
            unless on (host)
          label_replace(coracle_backup_last_run_failed, "host", "$1", "instance", "(.*?)(:[0-9]+)?")
        for: 26h
        labels: {severity: warning}
        annotations:
          summary: "No backup is known of {{ $labels.host }}."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#backup-missing"

      - alert: EtcdBackupFailed
        expr: coracle_backup_last_run_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup on {{ $labels.instance }} failed."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#backup"

      - alert: EtcdBackupTooOld
        expr: time() - coracle_backup_last_success_timestamp_seconds > coracle_backup_max_age_seconds
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The newest backup on {{ $labels.instance }} is too old."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#backup"

      - alert: EtcdRestorePointsLost
        expr: coracle_backup_lost_restore_points > 0 or max by (job) (coracle_archive_lost_seconds) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Backups of {{ or $labels.instance $labels.job }} are gone before the end of their retention."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#restore-points-lost"

      # The archivers of one archive share a job, whose name begins with "coracle-archive".
      - alert: EtcdArchiveBehind
        expr: min by (job) (coracle_archive_age_seconds) > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The archive of {{ $labels.job }} is {{ $value | humanizeDuration }} behind its cluster."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#archive-behind"

      - alert: EtcdArchiveDown
        expr: max by (job) (up{job=~"coracle-archive.*"}) == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus reaches no archiver of {{ $labels.job }}."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#archive-down"

      - alert: EtcdArchiveUnhealthy
        expr: max by (job) (coracle_archive_healthy) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.job }} may not restore the current data, users or timestamps."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#archive-unhealthy"

      - alert: EtcdArchiveFault
        expr: increase(coracle_archive_faults_total[15m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a lost or damaged object in its archive, or a wrong clock."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#archive-fault"

      # An archiver gets an hour to fix its archive with a new base.
      - alert: EtcdDrillFailed
        expr: |
          coracle_archive_drill_failed == 1
            or
          max by (job) (max_over_time(coracle_archive_healthy[1h])) == 0
            and sum by (job) (increase(coracle_archive_drills_total{result="failed"}[1d])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The last restore drill on {{ or $labels.instance $labels.job }} failed."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#drill-failed"

      - alert: EtcdPastDrillFailed
        expr: max by (job) (coracle_archive_past_drill_failed) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.job }} restores the present, but not an older moment within its retention."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#archive-past"

      - alert: EtcdArchiveNotMerged
        expr: min by (job) (coracle_archive_merge_failed) == 1
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: "No archiver of {{ $labels.job }} can merge old changes, so small objects pile up."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#archive-merging"

      - alert: EtcdDrillSkipped
        expr: min by (job) (coracle_archive_drill_skipped) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No archiver of {{ $labels.job }} has the disk space and memory for a restore drill."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#drill-skipped"

      # For drills from a timer. If the archivers drill every archive, an old manual drill does not matter.
      - alert: EtcdDrillOverdue
        expr: |
          time() - coracle_archive_drill_timestamp_seconds > 8 * 86400
            unless on ()
          min(max by (job) (max_over_time(coracle_archive_drills_total{result="passed"}[1d]))) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last restore drill on {{ $labels.instance }} was {{ $value | humanizeDuration }} ago."
          runbook_url: "file:///usr/share/doc/coracle/docs/reference/problems.md#drill-overdue"
