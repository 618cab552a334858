# Alert rules for ottla. docs/operate/monitoring.md says how to install them.
#
# The rules expect one job for each cluster, with "ottla" in its name. Each runbook_url is a path in
# ottla's source tree: put the address of your copy of the manual in front of it.
#
# An alert must not resolve merely because its series is gone. keep_firing_for (Prometheus 2.42 or later)
# bridges a restart or a change of leaders, and ottla:held_alerts bridges outages of any length.
groups:
  - name: ottla
    rules:
      # The firing alerts that cannot be checked at present, with the value 0: those of a node that is down
      # or reaches no quorum, those of a cluster without a quorum, and those that a partition's leader
      # reports while partitions are offline.
      - record: ottla:held_alerts
        expr: |
          0 * max without (alertstate, severity) (
            ALERTS{alertname=~"Ottla.*", alertstate="firing", instance!=""}
              and on (job, instance) (up == 0 or ottla_raft_has_leader == 0)
            or
            ALERTS{alertname=~"Ottla.*", alertstate="firing", instance=""}
              and on (job) up
              unless on (job) ottla_raft_has_leader == 1
            or
            ALERTS{alertname=~"Ottla(ConsumerLagHigh|DeadLettersFailing|PushFailing|CoordinatorFailing|UploadsOverdue|ObjectsDamaged|TableOverdue|RetentionWaitsForTable|Mirror.*)", alertstate="firing"}
              and on (job) ottla_cluster_partitions{state="leaderless"} > 0
          )

      # These three cover every kind of finding. The waits outlast a restart, and the catching up after it.
      - alert: OttlaHealthProblem
        expr: |
          max by (job, kind) (ottla_health_findings{severity="problem"}) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaHealthProblem"}
        for: 2m
        keep_firing_for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Health reports the problem {{ $labels.kind }}. Run ottla cluster health."
          runbook_url: docs/troubleshooting.md#ottlahealthproblem

      - alert: OttlaHealthWarning
        expr: |
          max by (job, kind) (ottla_health_findings{severity="warning"}) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaHealthWarning"}
        for: 15m
        keep_firing_for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Health reports the warning {{ $labels.kind }}. Run ottla cluster health."
          runbook_url: docs/troubleshooting.md#ottlahealthwarning

      - alert: OttlaHealthNotice
        expr: |
          max by (job, kind) (ottla_health_findings{severity="notice"}) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaHealthNotice"}
        for: 1h
        keep_firing_for: 1m
        labels: {severity: info}
        annotations:
          summary: "Health reports the notice {{ $labels.kind }}. Run ottla cluster health."
          runbook_url: docs/troubleshooting.md#ottlahealthnotice

      - alert: OttlaNodeDown
        expr: up{job=~".*ottla.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: docs/troubleshooting.md#ottlanodedown

      - alert: OttlaQuorumLost
        expr: |
          ottla_raft_has_leader == 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaQuorumLost"}
        for: 1m
        keep_firing_for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no leader of the metadata quorum."
          runbook_url: docs/troubleshooting.md#ottlaquorumlost

      - alert: OttlaPartitionsOffline
        expr: |
          max by (job) (ottla_cluster_partitions{state="leaderless"}) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaPartitionsOffline"}
        for: 1m
        keep_firing_for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $value `Some` }} partitions have no leader."
          runbook_url: docs/troubleshooting.md#ottlapartitionsoffline

      # The cause can change while a node stays aside, so it is no label of the alert.
      - alert: OttlaNodeSteppedAside
        expr: |
          max by (job, node) (ottla_cluster_stepped_aside) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaNodeSteppedAside"}
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is slow or out of reach, and has stepped aside. `ottla cluster health` gives the cause."
          runbook_url: docs/troubleshooting.md#ottlanodesteppedaside

      - alert: OttlaPartitionsUnderReplicated
        expr: |
          max by (job) (
            ottla_cluster_partitions{state="under_replicated"}
            - ignoring (state) ottla_cluster_partitions{state="reassigning"}
          ) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaPartitionsUnderReplicated"}
        for: 10m
        keep_firing_for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ or $value `Some` }} partitions have a replica that is out of sync."
          runbook_url: docs/troubleshooting.md#ottlapartitionsunderreplicated

      # Work advances while the partitions that are left, or the records that new replicas lack, get fewer.
      - alert: OttlaWorkStuck
        expr: |
          max by (job, work) (ottla_cluster_unfinished_partitions) > 0
            unless on (job, work) resets(ottla_cluster_unfinished_partitions[5m]) > 0
            unless on (job) delta(ottla_replica_copy_lag_records[5m]) < 0
          or label_replace(max by (job) (ottla_raft_voters_changing) > 0, "work", "voters", "", "")
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaWorkStuck"}
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Planned work ({{ $labels.work }}) does not advance. `ottla cluster health` gives the reason."
          runbook_url: docs/troubleshooting.md#ottlaworkstuck

      - alert: OttlaCoordinatorFailing
        expr: |
          sum by (job, topic) (ottla_coordinator_failed_partitions) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaCoordinatorFailing"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Coordinators cannot load {{ or $value `some` }} partitions of {{ $labels.topic }}."
          runbook_url: docs/troubleshooting.md#ottlacoordinatorfailing

      - alert: OttlaCoordinatorFull
        expr: |
          increase(ottla_coordinator_memory_refusals_total[10m]) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaCoordinatorFull"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses requests because {{ $labels.setting }} is reached."
          runbook_url: docs/troubleshooting.md#ottlacoordinatorfull

      # New groups are refused from 75 %.
      - alert: OttlaCoordinatorMemoryHigh
        expr: |
          ottla_coordinator_memory_bytes / ottla_coordinator_memory_limit_bytes > 0.6
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaCoordinatorMemoryHigh"}
        for: 15m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ with $value }}{{ . | humanizePercentage }}{{ else }}most{{ end }} of {{ $labels.setting }}."
          runbook_url: docs/troubleshooting.md#ottlacoordinatormemoryhigh

      - alert: OttlaClusterSplit
        expr: |
          max by (job) (ottla_cluster_split) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaClusterSplit"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A second cluster runs beside the first. `ottla cluster health` names it."
          runbook_url: docs/troubleshooting.md#ottlaclustersplit

      - alert: OttlaProduceFailing
        expr: |
          sum by (job, instance, error) (
            rate(ottla_requests_total{api="Produce", error=~"NOT_ENOUGH_REPLICAS.*|KAFKA_STORAGE_ERROR|REQUEST_TIMED_OUT"}[2m])
          ) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaProduceFailing"}
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} answers producers with {{ $labels.error }}."
          runbook_url: docs/troubleshooting.md#ottlaproducefailing

      - alert: OttlaLogDirectoryOffline
        expr: |
          ottla_log_directory_offline > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaLogDirectoryOffline"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is offline."
          runbook_url: docs/troubleshooting.md#ottlalogdirectoryoffline

      - alert: OttlaDiskFull
        expr: |
          ottla_log_disk_full > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaDiskFull"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is full, and produce requests are refused."
          runbook_url: docs/troubleshooting.md#ottladiskfull

      - alert: OttlaDiskSpaceLow
        expr: |
          ottla_log_disk_free_bytes / ottla_log_disk_total_bytes < 0.1
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaDiskSpaceLow"}
        for: 15m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ with $value }}{{ . | humanizePercentage }}{{ else }}little{{ end }} free."
          runbook_url: docs/troubleshooting.md#ottladiskspacelow

      - alert: OttlaDiskStalled
        expr: |
          ottla_log_disk_stalled_seconds > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaDiskStalled"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A write or fsync in {{ $labels.directory }} on {{ $labels.instance }} does not return."
          runbook_url: docs/troubleshooting.md#ottladiskstalled

      - alert: OttlaFsyncSlow
        expr: |
          histogram_quantile(0.5, rate(ottla_log_fsync_seconds_bucket[5m])) > 0.05
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaFsyncSlow"}
        for: 15m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The median fsync on {{ $labels.instance }} takes {{ with $value }}{{ . | humanizeDuration }}{{ else }}too long{{ end }}."
          runbook_url: docs/troubleshooting.md#ottlafsyncslow

      - alert: OttlaReplicasCorrupt
        expr: |
          ottla_replicas_damaged > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaReplicasCorrupt"}
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ or $value `some` }} corrupt replicas."
          runbook_url: docs/troubleshooting.md#ottlareplicascorrupt

      - alert: OttlaCompactionFailing
        expr: |
          ottla_log_cleaner_quarantined_partitions > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaCompactionFailing"}
        for: 30m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Compaction of {{ or $value `some` }} partitions fails on {{ $labels.instance }}."
          runbook_url: docs/troubleshooting.md#ottlacompactionfailing

      - alert: OttlaCertificateExpiring
        expr: |
          ottla_tls_certificate_expiry_timestamp_seconds - time() < 30 * 86400
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaCertificateExpiring"}
        for: 15m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate in the chain of {{ $labels.listener }} on {{ $labels.instance }} expires {{ with $value }}in {{ . | humanizeDuration }}{{ else }}soon{{ end }}."
          runbook_url: docs/troubleshooting.md#ottlacertificateexpiring

      - alert: OttlaDescriptorsLow
        expr: |
          process_open_fds{job=~".*ottla.*"} / process_max_fds > 0.8
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaDescriptorsLow"}
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ with $value }}{{ . | humanizePercentage }}{{ else }}most{{ end }} of its file descriptors."
          runbook_url: docs/troubleshooting.md#ottladescriptorslow

      - alert: OttlaConsumerLagHigh
        expr: |
          max by (job, group) (ottla_group_lag_seconds) > 300
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaConsumerLagHigh"}
        for: 10m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is {{ with $value }}{{ . | humanizeDuration }}{{ else }}far{{ end }} behind."
          runbook_url: docs/troubleshooting.md#ottlaconsumerlaghigh

      - alert: OttlaDeadLettersFailing
        expr: |
          sum by (job) (ottla_queue_dead_letters_failing) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaDeadLettersFailing"}
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The dead letters of {{ or $value `some` }} share partitions cannot be written."
          runbook_url: docs/troubleshooting.md#ottladeadlettersfailing

      - alert: OttlaPushFailing
        expr: |
          max by (job, group) (ottla_push_failing) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaPushFailing"}
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.group }} cannot push its records."
          runbook_url: docs/troubleshooting.md#ottlapushfailing

      - alert: OttlaQueueRecordsLost
        expr: sum by (job) (increase(ottla_queue_records_lost_to_retention_total[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Retention has deleted records that a queue had not finished."
          runbook_url: docs/troubleshooting.md#ottlaqueuerecordslost

      - alert: OttlaObjectStoreFailing
        expr: |
          ottla_storage_failing_seconds > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaObjectStoreFailing"}
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Requests of {{ $labels.instance }} to the object store fail."
          runbook_url: docs/troubleshooting.md#ottlaobjectstorefailing

      - alert: OttlaUploadsOverdue
        expr: |
          sum by (job) (ottla_storage_overdue_partitions) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaUploadsOverdue"}
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The uploads of {{ or $value `some` }} tiered partitions are overdue."
          runbook_url: docs/troubleshooting.md#ottlauploadsoverdue

      - alert: OttlaRecordsKept
        expr: |
          ottla_storage_unconfirmed_replicas > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaRecordsKept"}
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps tiered records on its disk, because it cannot confirm their objects."
          runbook_url: docs/troubleshooting.md#ottlarecordskept

      # A new leader finds a corrupt object only once it is read again, so this looks back.
      - alert: OttlaObjectsDamaged
        expr: |
          sum by (job) (max_over_time(ottla_storage_damaged_objects[6h])) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaObjectsDamaged"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Objects of tiered topics were found missing or corrupt in the last 6 hours."
          runbook_url: docs/troubleshooting.md#ottlaobjectsdamaged

      - alert: OttlaJournalStale
        expr: |
          ottla_storage_journal_age_seconds > 300
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaJournalStale"}
        for: 5m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The journal of {{ $labels.instance }} in the object store is {{ with $value }}{{ . | humanizeDuration }} old{{ else }}stale{{ end }}."
          runbook_url: docs/troubleshooting.md#ottlajournalstale

      - alert: OttlaBackupStale
        expr: |
          min by (job) (ottla_backup_age_seconds > 0) > 300
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaBackupStale"}
        for: 5m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The backup of {{ $labels.job }} has no recent moment."
          runbook_url: docs/troubleshooting.md#ottlabackupstale

      - alert: OttlaDisklessWritesFailing
        expr: |
          ottla_diskless_write_failing_seconds > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaDisklessWritesFailing"}
        for: 1m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes to diskless topics."
          runbook_url: docs/troubleshooting.md#ottladisklesswritesfailing

      - alert: OttlaDisklessReadsFailing
        expr: |
          increase(ottla_diskless_read_failures_total[2m]) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaDisklessReadsFailing"}
        for: 5m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read records of diskless topics."
          runbook_url: docs/troubleshooting.md#ottladisklessreadsfailing

      - alert: OttlaSweepBlocked
        expr: |
          max by (job) (ottla_diskless_sweep_failing_seconds) > 0
          or max by (job) (ottla_diskless_sweep_backlog_seconds) > 900
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaSweepBlocked"}
        for: 1h
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Unused shared objects of diskless topics are not being deleted."
          runbook_url: docs/troubleshooting.md#ottlasweepblocked

      - alert: OttlaTableOverdue
        expr: |
          sum by (job, topic) (ottla_table_overdue_partitions) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaTableOverdue"}
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} does not keep up."
          runbook_url: docs/troubleshooting.md#ottlatableoverdue

      - alert: OttlaRetentionWaitsForTable
        expr: |
          sum by (job, topic) (ottla_table_retention_waiting_partitions) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaRetentionWaitsForTable"}
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Retention of {{ $labels.topic }} waits for its Iceberg table, so the log grows."
          runbook_url: docs/troubleshooting.md#ottlaretentionwaitsfortable

      - alert: OttlaTableFailing
        expr: |
          max by (job, topic, work) (ottla_table_failing_seconds) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaTableFailing"}
        for: 10m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} has a failure: {{ $labels.work }}."
          runbook_url: docs/troubleshooting.md#ottlatablefailing

      - alert: OttlaTableRecordsRejected
        expr: sum by (job, topic) (increase(ottla_table_rejected_records_total[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Records of {{ $labels.topic }} have gone to its side table."
          runbook_url: docs/troubleshooting.md#ottlatablerecordsrejected

      - alert: OttlaTableRecordsSkipped
        expr: sum by (job, topic) (increase(ottla_table_skipped_offsets_total[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Records of {{ $labels.topic }} were deleted before its Iceberg table had them."
          runbook_url: docs/troubleshooting.md#ottlatablerecordsskipped

      - alert: OttlaMirrorStopped
        expr: |
          sum by (job, mirror) (ottla_mirror_partitions{state="stopped"}) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaMirrorStopped"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has stopped copying {{ or $value `some` }} partitions."
          runbook_url: docs/troubleshooting.md#ottlamirrorstopped

      - alert: OttlaMirrorFailing
        expr: |
          sum by (job, mirror) (ottla_mirror_partitions{state="failing"}) > 0
          or sum by (job, mirror) (ottla_mirror_problems) > 0
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaMirrorFailing"}
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot copy something, or its source has got records after a promotion."
          runbook_url: docs/troubleshooting.md#ottlamirrorfailing

      # A leader knows no lag in seconds until it has caught up once, as in the first copy. Its backlog must
      # then shrink by more than it fluctuates, or each dip would restart the ten minutes.
      - alert: OttlaMirrorLagging
        expr: |
          max by (job, mirror) (ottla_mirror_lag_seconds) > 60
          or (
            sum by (job, mirror) (ottla_mirror_lag_records > 0 unless ottla_mirror_lag_seconds >= 0)
            unless sum by (job, mirror) (max_over_time(ottla_mirror_lag_records[3m]))
              < sum by (job, mirror) (min_over_time(ottla_mirror_lag_records[3m] offset 5m))
          )
          or ignoring (alertname) ottla:held_alerts{alertname="OttlaMirrorLagging"}
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has been behind its source for ten minutes."
          runbook_url: docs/troubleshooting.md#ottlamirrorlagging
