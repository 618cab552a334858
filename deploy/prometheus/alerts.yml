# Alert rules for ottla. docs/monitoring.md says how to install them.
#
# The rules expect one job for each cluster, with "ottla" in its name. Each runbook_url is a path in
# ottla's source tree: put the address of your copy of the manual in front of it.
groups:
  - name: ottla
    rules:
      - alert: OttlaNodeDown
        expr: up{job=~".*ottla.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: docs/troubleshooting.md#ottlanodedown

      - alert: OttlaQuorumLost
        expr: ottla_raft_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no leader of the metadata quorum."
          runbook_url: docs/troubleshooting.md#ottlaquorumlost

      - alert: OttlaPartitionsOffline
        expr: max by (job) (ottla_cluster_partitions{state="leaderless"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader."
          runbook_url: docs/troubleshooting.md#ottlapartitionsoffline

      - alert: OttlaPartitionsUnderReplicated
        expr: |
          max by (job) (
            ottla_cluster_partitions{state="under_replicated"}
            - ignoring (state) ottla_cluster_partitions{state="reassigning"}
          ) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have a replica that is out of sync."
          runbook_url: docs/troubleshooting.md#ottlapartitionsunderreplicated

      - alert: OttlaClusterSplit
        expr: max by (job) (ottla_cluster_split) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A recovered cluster runs beside the one that it came from."
          runbook_url: docs/troubleshooting.md#ottlaclustersplit

      - alert: OttlaProduceFailing
        expr: |
          sum by (job, instance, error) (
            rate(ottla_requests_total{api="Produce", error=~"NOT_ENOUGH_REPLICAS.*|KAFKA_STORAGE_ERROR|REQUEST_TIMED_OUT"}[2m])
          ) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} answers producers with {{ $labels.error }}."
          runbook_url: docs/troubleshooting.md#ottlaproducefailing

      - alert: OttlaLogDirectoryOffline
        expr: ottla_log_directory_offline > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is offline."
          runbook_url: docs/troubleshooting.md#ottlalogdirectoryoffline

      - alert: OttlaDiskFull
        expr: ottla_log_disk_full > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is full, and produce requests are refused."
          runbook_url: docs/troubleshooting.md#ottladiskfull

      - alert: OttlaDiskSpaceLow
        expr: ottla_log_disk_free_bytes / ottla_log_disk_total_bytes < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
          runbook_url: docs/troubleshooting.md#ottladiskspacelow

      - alert: OttlaDiskStalled
        expr: ottla_log_disk_stalled_seconds > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A write or fsync in {{ $labels.directory }} on {{ $labels.instance }} does not return."
          runbook_url: docs/troubleshooting.md#ottladiskstalled

      - alert: OttlaFsyncSlow
        expr: histogram_quantile(0.5, rate(ottla_log_fsync_seconds_bucket[5m])) > 0.05
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The median fsync on {{ $labels.instance }} takes {{ $value | humanizeDuration }}."
          runbook_url: docs/troubleshooting.md#ottlafsyncslow

      - alert: OttlaReplicasCorrupt
        expr: ottla_replicas_damaged > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} corrupt replicas."
          runbook_url: docs/troubleshooting.md#ottlareplicascorrupt

      - alert: OttlaCompactionFailing
        expr: ottla_log_cleaner_quarantined_partitions > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Compaction of {{ $value }} partitions fails on {{ $labels.instance }}."
          runbook_url: docs/troubleshooting.md#ottlacompactionfailing

      - alert: OttlaCertificateExpiring
        expr: ottla_tls_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook_url: docs/troubleshooting.md#ottlacertificateexpiring

      - alert: OttlaDescriptorsLow
        expr: process_open_fds{job=~".*ottla.*"} / process_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          runbook_url: docs/troubleshooting.md#ottladescriptorslow

      - alert: OttlaConsumerLagHigh
        expr: max by (job, group) (ottla_group_lag_seconds) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind."
          runbook_url: docs/troubleshooting.md#ottlaconsumerlaghigh

      - alert: OttlaDeadLettersFailing
        expr: ottla_queue_dead_letters_failing > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write the dead letters of {{ $value }} share partitions."
          runbook_url: docs/troubleshooting.md#ottladeadlettersfailing

      - alert: OttlaQueueRecordsLost
        expr: sum by (job) (increase(ottla_queue_records_lost_to_retention_total[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Retention has deleted records that a queue had not finished."
          runbook_url: docs/troubleshooting.md#ottlaqueuerecordslost
