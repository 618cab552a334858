# promtool test rules alerts_test.yml
#
# Each test lists all alerts that fire. Any further series are near misses that must not add another.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="ottla", instance="a"}', values: 0x60}
      - {series: 'up{job="ottla", instance="b"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaNodeDown"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_raft_has_leader{job="ottla", instance="a"}', values: 0x60}
      - {series: 'ottla_raft_has_leader{job="ottla", instance="b"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaQuorumLost"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_cluster_partitions{job="ottla", instance="a", state="leaderless"}', values: 2x60}
      - {series: 'ottla_cluster_partitions{job="ottla", instance="b", state="leaderless"}', values: 2x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaPartitionsOffline"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_cluster_partitions{job="ottla", instance="a", state="under_replicated"}', values: 5x60}
      - {series: 'ottla_cluster_partitions{job="ottla", instance="a", state="reassigning"}', values: 2x60}
      - {series: 'ottla_cluster_partitions{job="moving", instance="c", state="under_replicated"}', values: 3x60}
      - {series: 'ottla_cluster_partitions{job="moving", instance="c", state="reassigning"}', values: 3x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaPartitionsUnderReplicated"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_cluster_stepped_aside{job="ottla", instance="a", node="1", cause="none"}', values: 0x60}
      - {series: 'ottla_cluster_stepped_aside{job="ottla", instance="a", node="2", cause="disk_slow"}', values: 1x60}
      - {series: 'ottla_cluster_stepped_aside{job="ottla", instance="b", node="2", cause="disk_stalled"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaNodeSteppedAside"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_cluster_split{job="ottla", instance="a"}', values: 1x60}
      - {series: 'ottla_cluster_split{job="ottla", instance="b"}', values: 0x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaClusterSplit"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_requests_total{job="ottla", instance="a", api="Produce", error="NOT_ENOUGH_REPLICAS"}', values: 0+9x60}
      - {series: 'ottla_requests_total{job="ottla", instance="a", api="Produce", error="NONE"}', values: 0+9x60}
      - {series: 'ottla_requests_total{job="ottla", instance="a", api="Produce", error="NOT_LEADER_OR_FOLLOWER"}', values: 0+9x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaProduceFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_log_directory_offline{job="ottla", instance="a"}', values: 1x60}
      - {series: 'ottla_log_directory_offline{job="ottla", instance="b"}', values: 0x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaLogDirectoryOffline"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_log_disk_full{job="ottla", instance="a"}', values: 1x60}
      - {series: 'ottla_log_disk_full{job="ottla", instance="b"}', values: 0x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaDiskFull"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_log_disk_free_bytes{job="ottla", instance="a"}', values: 9x60}
      - {series: 'ottla_log_disk_total_bytes{job="ottla", instance="a"}', values: 100x60}
      - {series: 'ottla_log_disk_free_bytes{job="ottla", instance="b"}', values: 11x60}
      - {series: 'ottla_log_disk_total_bytes{job="ottla", instance="b"}', values: 100x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaDiskSpaceLow"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_log_disk_stalled_seconds{job="ottla", instance="a"}', values: 1x60}
      - {series: 'ottla_log_disk_stalled_seconds{job="ottla", instance="b"}', values: 0x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaDiskStalled"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_log_fsync_seconds_bucket{job="ottla", instance="a", le="0.03"}', values: 0+1x60}
      - {series: 'ottla_log_fsync_seconds_bucket{job="ottla", instance="a", le="0.2"}', values: 0+9x60}
      - {series: 'ottla_log_fsync_seconds_bucket{job="ottla", instance="a", le="+Inf"}', values: 0+9x60}
      - {series: 'ottla_log_fsync_seconds_bucket{job="ottla", instance="b", le="0.03"}', values: 0+8x60}
      - {series: 'ottla_log_fsync_seconds_bucket{job="ottla", instance="b", le="0.2"}', values: 0+9x60}
      - {series: 'ottla_log_fsync_seconds_bucket{job="ottla", instance="b", le="+Inf"}', values: 0+9x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaFsyncSlow"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_replicas_damaged{job="ottla", instance="a"}', values: 1x60}
      - {series: 'ottla_replicas_damaged{job="ottla", instance="b"}', values: 0x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaReplicasCorrupt"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_log_cleaner_quarantined_partitions{job="ottla", instance="a"}', values: 1x60}
      - {series: 'ottla_log_cleaner_quarantined_partitions{job="ottla", instance="b"}', values: 0x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaCompactionFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_tls_certificate_expiry_timestamp_seconds{job="ottla", instance="a"}', values: 2505600x60}
      - {series: 'ottla_tls_certificate_expiry_timestamp_seconds{job="ottla", instance="b"}', values: 2678400x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaCertificateExpiring"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'process_open_fds{job="ottla", instance="a"}', values: 90x60}
      - {series: 'process_max_fds{job="ottla", instance="a"}', values: 100x60}
      - {series: 'process_open_fds{job="ottla", instance="b"}', values: 70x60}
      - {series: 'process_max_fds{job="ottla", instance="b"}', values: 100x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaDescriptorsLow"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_group_lag_seconds{job="ottla", instance="a", group="slow"}', values: 400x60}
      - {series: 'ottla_group_lag_seconds{job="ottla", instance="a", group="fast"}', values: 200x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaConsumerLagHigh"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_queue_dead_letters_failing{job="ottla", instance="a"}', values: 1x60}
      - {series: 'ottla_queue_dead_letters_failing{job="ottla", instance="b"}', values: 0x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaDeadLettersFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_push_failing{job="ottla", instance="a", group="hooks", cause="status"}', values: 1x60}
      - {series: 'ottla_push_failing{job="ottla", instance="b", group="hooks", cause="timeout"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaPushFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_queue_records_lost_to_retention_total{job="ottla", instance="a"}', values: 0x40 7x20}
      - {series: 'ottla_queue_records_lost_to_retention_total{job="earlier", instance="c"}', values: 7x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaQueueRecordsLost"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_cluster_unfinished_partitions{job="ottla", instance="a", work="reassignment"}', values: 2x60}
      - {series: 'ottla_replica_copy_lag_records{job="ottla", instance="a"}', values: 100+5x60}
      - {series: 'ottla_cluster_unfinished_partitions{job="copying", instance="c", work="growth"}', values: 2x60}
      - {series: 'ottla_replica_copy_lag_records{job="copying", instance="c"}', values: 900-5x60}
      - {series: 'ottla_cluster_unfinished_partitions{job="finishing", instance="d", work="decommission"}', values: 90-1x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaWorkStuck"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'ottla_raft_voters_changing{job="ottla", instance="a"}', values: 1x40 0x20}
      - {series: 'ottla_raft_voters_changing{job="ottla", instance="b"}', values: 0x41 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaWorkStuck"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'ottla_coordinator_memory_refusals_total{job="ottla", instance="a", setting="now"}', values: 0x40 1x20}
      - {series: 'ottla_coordinator_memory_refusals_total{job="ottla", instance="a", setting="earlier"}', values: 0x9 7x51}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaCoordinatorFull"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'ottla_coordinator_memory_bytes{job="ottla", instance="a", setting="high"}', values: 65x60}
      - {series: 'ottla_coordinator_memory_limit_bytes{job="ottla", instance="a", setting="high"}', values: 100x60}
      - {series: 'ottla_coordinator_memory_bytes{job="ottla", instance="a", setting="low"}', values: 55x60}
      - {series: 'ottla_coordinator_memory_limit_bytes{job="ottla", instance="a", setting="low"}', values: 100x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaCoordinatorMemoryHigh"}', value: 1}]

  # The partition moves to another broker, which cannot load it either.
  - interval: 1m
    input_series:
      - {series: 'ottla_coordinator_failed_partitions{job="ottla", instance="a", topic="t"}', values: 1x42 0x20}
      - {series: 'ottla_coordinator_failed_partitions{job="ottla", instance="b", topic="t"}', values: 0x44 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 44m
        exp_samples:
          - {labels: '{alertname="OttlaCoordinatorFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaCoordinatorFailing"}', value: 1}

  # Alerts outlast an hour without a quorum, in which the survivor restarts. They resolve once the cluster is well.
  - interval: 1m
    input_series:
      - {series: 'up{job="ottla", instance="a"}', values: 1x40 0x9 1x90}
      - {series: 'ottla_raft_has_leader{job="ottla", instance="a"}', values: 1x29 0x10 stale _x9 0x38 1x50}
      - {series: 'ottla_cluster_partitions{job="ottla", instance="a", state="leaderless"}', values: 2x40 stale _x48 0x50}
      - {series: 'ottla_cluster_unfinished_partitions{job="ottla", instance="a", work="growth"}', values: 2x40 stale _x48 0x50}
      - {series: 'ottla_group_lag_seconds{job="ottla", instance="a", group="g"}', values: 400x29 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaNodeDown"}', value: 1}
          - {labels: '{alertname="OttlaQuorumLost"}', value: 1}
          - {labels: '{alertname="OttlaPartitionsOffline"}', value: 1}
          - {labels: '{alertname="OttlaWorkStuck"}', value: 1}
          - {labels: '{alertname="OttlaConsumerLagHigh"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 85m
        exp_samples:
          - {labels: '{alertname="OttlaQuorumLost"}', value: 1}
          - {labels: '{alertname="OttlaPartitionsOffline"}', value: 1}
          - {labels: '{alertname="OttlaWorkStuck"}', value: 1}
          - {labels: '{alertname="OttlaConsumerLagHigh"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 110m
        exp_samples: []

  # A node's alert outlasts the time for which it is down, and the moments after its start.
  - interval: 1m
    input_series:
      - {series: 'up{job="ottla", instance="a"}', values: 1x19 0x29 1x40}
      - {series: 'ottla_replicas_damaged{job="ottla", instance="a"}', values: 1x19 stale _x29 0 0 1x10 0x30}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaNodeDown"}', value: 1}
          - {labels: '{alertname="OttlaReplicasCorrupt"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 53m
        exp_samples:
          - {labels: '{alertname="OttlaReplicasCorrupt"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 75m
        exp_samples: []

  # Dead letters do not count as written while their partition is offline.
  - interval: 1m
    input_series:
      - {series: 'ottla_queue_dead_letters_failing{job="ottla", instance="a"}', values: 1x19 0x40}
      - {series: 'ottla_cluster_partitions{job="ottla", instance="a", state="leaderless"}', values: 0x19 1x40}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaPartitionsOffline"}', value: 1}
          - {labels: '{alertname="OttlaDeadLettersFailing"}', value: 1}

  # A short failure of the store raises no alert.
  - interval: 1m
    input_series:
      - {series: 'ottla_storage_failing_seconds{job="ottla", instance="a"}', values: 0+60x60}
      - {series: 'ottla_storage_failing_seconds{job="ottla", instance="b"}', values: 0x42 30 90 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaObjectStoreFailing"}', value: 1}]

  # Overdue uploads stay one alert while a new leader finds them overdue again.
  - interval: 1m
    input_series:
      - {series: 'ottla_storage_overdue_partitions{job="ottla", instance="a"}', values: 2x30 0x60}
      - {series: 'ottla_storage_overdue_partitions{job="ottla", instance="b"}', values: 0x37 2x22 0x30}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 36m
        exp_samples: [{labels: '{alertname="OttlaUploadsOverdue"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaUploadsOverdue"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []

  # Records that are kept for a moment raise no alert.
  - interval: 1m
    input_series:
      - {series: 'ottla_storage_unconfirmed_replicas{job="ottla", instance="a"}', values: 3x60}
      - {series: 'ottla_storage_unconfirmed_replicas{job="ottla", instance="b"}', values: 0x40 1x4 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaRecordsKept"}', value: 1}]

  # Planned waiting raises no alert.
  - interval: 1m
    input_series:
      - {series: 'ottla_storage_upload_lag_seconds{job="ottla", instance="a"}', values: 0+60x60}
      - {series: 'ottla_storage_overdue_partitions{job="ottla", instance="a"}', values: 0x60}
      - {series: 'ottla_storage_journal_age_seconds{job="ottla", instance="a"}', values: 9x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: []

  # A restart without readers does not end the alert of a damaged object.
  - interval: 1m
    input_series:
      - {series: 'ottla_storage_damaged_objects{job="ottla", instance="a"}', values: 1x9 stale _x2 0x400}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaObjectsDamaged"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 390m
        exp_samples: []

  # The journal's age begins again at a restart.
  - interval: 1m
    input_series:
      - {series: 'ottla_storage_journal_age_seconds{job="ottla", instance="a"}', values: 0+60x40 0+60x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaJournalStale"}', value: 1}]

  # The broker that knows the newest moment counts, unless it has the backup off.
  - interval: 1m
    input_series:
      - {series: 'ottla_backup_age_seconds{job="ottla", instance="a"}', values: 0+60x60}
      - {series: 'ottla_backup_age_seconds{job="ottla", instance="b"}', values: 0x60}
      - {series: 'ottla_backup_age_seconds{job="ottla-well", instance="c"}', values: 0+60x60}
      - {series: 'ottla_backup_age_seconds{job="ottla-well", instance="d"}', values: 9x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaBackupStale"}', value: 1}]

  # Only stopped partitions count.
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_partitions{job="ottla", instance="a", mirror="old", state="stopped"}', values: 1x60}
      - {series: 'ottla_mirror_partitions{job="ottla", instance="a", mirror="well", state="stopped"}', values: 0x60}
      - {series: 'ottla_mirror_partitions{job="ottla", instance="a", mirror="well", state="mirroring"}', values: 9x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaMirrorStopped"}', value: 1}]

  # A restart of the source is no alert.
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_partitions{job="ottla", instance="a", mirror="dead", state="failing"}', values: 3x60}
      - {series: 'ottla_mirror_problems{job="ottla", instance="a", mirror="dead"}', values: 1x60}
      - {series: 'ottla_mirror_problems{job="ottla", instance="a", mirror="denied"}', values: 1x60}
      - {series: 'ottla_mirror_partitions{job="ottla", instance="a", mirror="restarted", state="failing"}', values: 0x41 3x2 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaMirrorFailing"}', value: 2}]

  # A first copy is an alert only if it does not gain on the source.
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_lag_seconds{job="ottla", instance="a", mirror="slow"}', values: 0+30x60}
      - {series: 'ottla_mirror_lag_records{job="ottla", instance="a", mirror="slow"}', values: 0+99x60}
      - {series: 'ottla_mirror_lag_records{job="ottla", instance="a", mirror="stuck"}', values: 500x60}
      - {series: 'ottla_mirror_lag_seconds{job="ottla", instance="a", mirror="late"}', values: 3600x60}
      - {series: 'ottla_mirror_lag_records{job="ottla", instance="a", mirror="late"}', values: 9000-1x60}
      - {series: 'ottla_mirror_lag_records{job="ottla", instance="a", mirror="uneven"}', values: 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2 500+9x2}
      - {series: 'ottla_mirror_lag_records{job="ottla", instance="a", mirror="first"}', values: 9000-99x60}
      - {series: 'ottla_mirror_lag_seconds{job="ottla", instance="a", mirror="busy"}', values: 1x60}
      - {series: 'ottla_mirror_lag_records{job="ottla", instance="a", mirror="busy"}', values: 500x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="OttlaMirrorLagging"}', value: 4}]

  # A table's backfill is no alert.
  - interval: 1m
    input_series:
      - {series: 'ottla_table_overdue_partitions{job="ottla", instance="a", topic="stuck"}', values: 2x60}
      - {series: 'ottla_table_overdue_partitions{job="ottla", instance="a", topic="new"}', values: 0x60}
      - {series: 'ottla_table_lag_seconds{job="ottla", instance="a", topic="new"}', values: 0+60x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaTableOverdue"}', value: 1}

  # A table has not caught up merely because its partition has lost its leader.
  - interval: 1m
    input_series:
      - {series: 'ottla_table_overdue_partitions{job="ottla", instance="a", topic="stuck"}', values: 1x20 stale}
      - {series: 'ottla_table_retention_waiting_partitions{job="ottla", instance="a", topic="stuck"}', values: 1x20 stale}
      - {series: 'ottla_cluster_partitions{job="ottla", instance="a", state="leaderless"}', values: 0x20 1x40}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", topic="stuck"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaTableOverdue"}', value: 1}
          - {labels: '{alertname="OttlaRetentionWaitsForTable"}', value: 1}

  # A single failed read of a shared object is no alert, nor is a sweep that waits for a restart.
  - interval: 1m
    input_series:
      - {series: 'ottla_diskless_write_failing_seconds{job="ottla", instance="a"}', values: 0x60 10+60x20}
      - {series: 'ottla_diskless_read_failures_total{job="ottla", instance="a"}', values: 0x25 1x34 2+1x20}
      - {series: 'ottla_diskless_sweep_failing_seconds{job="ottla", instance="a"}', values: 0+60x80}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 33m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - {labels: '{alertname="OttlaDisklessWritesFailing"}', value: 1}
          - {labels: '{alertname="OttlaDisklessReadsFailing"}', value: 1}
          - {labels: '{alertname="OttlaSweepBlocked"}', value: 1}

  # One failed commit is no alert.
  - interval: 1m
    input_series:
      - {series: 'ottla_table_failing_seconds{job="ottla", instance="a", topic="t", work="catalog"}', values: 0+60x60}
      - {series: 'ottla_table_failing_seconds{job="ottla", instance="a", topic="t", work="commit"}', values: 0x42 30 90 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaTableFailing"}', value: 1}

  # Only recently rejected and skipped records count.
  - interval: 1m
    input_series:
      - {series: 'ottla_table_rejected_records_total{job="ottla", instance="a", topic="recent"}', values: 0x40 3x20}
      - {series: 'ottla_table_rejected_records_total{job="ottla", instance="a", topic="old"}', values: 0x5 3x55}
      - {series: 'ottla_table_skipped_offsets_total{job="ottla", instance="a", topic="recent"}', values: 0x40 3x20}
      - {series: 'ottla_table_skipped_offsets_total{job="ottla", instance="a", topic="old"}', values: 0x5 3x55}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="OttlaTableRecordsRejected"}', value: 1}
          - {labels: '{alertname="OttlaTableRecordsSkipped"}', value: 1}

  # Each severity of findings has an alert. A restart is none.
  - interval: 1m
    input_series:
      - {series: 'ottla_health_findings{job="ottla", instance="a", kind="backup_damaged", severity="problem"}', values: 1x70}
      - {series: 'ottla_health_findings{job="ottla", instance="b", kind="backup_damaged", severity="problem"}', values: 0x70}
      - {series: 'ottla_health_findings{job="ottla", instance="a", kind="down", severity="problem"}', values: 0x63 1 0x6}
      - {series: 'ottla_health_findings{job="ottla", instance="a", kind="drained", severity="warning"}', values: 1x70}
      - {series: 'ottla_health_findings{job="ottla", instance="a", kind="table_rejected", severity="notice"}', values: 1x70}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="OttlaHealthProblem"}', value: 1}
          - {labels: '{alertname="OttlaHealthWarning"}', value: 1}
          - {labels: '{alertname="OttlaHealthNotice"}', value: 1}
