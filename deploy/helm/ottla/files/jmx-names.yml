# Recording rules that give ottla's metrics the names that Kafka's have under the JMX exporter's usual rules.
# docs/operate/monitoring.md says how to install them, and what differs from Kafka.
#
# Each rule keeps the labels of the scrape target. The Helm chart adds a job to every selector, so each must
# begin with ottla's prefix.
groups:
  - name: ottla-jmx-names
    rules:
      # Replication
      - record: kafka_server_replicamanager_partitioncount
        expr: ottla_replicas and ottla_leader_partitions # only on brokers
      - record: kafka_server_replicamanager_leadercount
        expr: ottla_leader_partitions
      - record: kafka_server_replicamanager_underreplicatedpartitions
        expr: sum without (state) (ottla_leader_partition_states{state="under_replicated"})
      - record: kafka_server_replicamanager_underminisrpartitioncount
        expr: sum without (state) (ottla_leader_partition_states{state="under_min_isr"})
      - record: kafka_server_replicamanager_atminisrpartitioncount
        expr: sum without (state) (ottla_leader_partition_states{state="at_min_isr"})
      - record: kafka_server_replicamanager_reassigningpartitions
        expr: sum without (state) (ottla_leader_partition_states{state="reassigning"})
      - record: kafka_server_replicamanager_isrshrinks_total
        expr: ottla_isr_shrinks_total
      - record: kafka_server_replicamanager_isrexpands_total
        expr: ottla_isr_expansions_total

      # Kafka has these for each partition. Here they are each broker's sum.
      - record: kafka_cluster_partition_underreplicated
        expr: sum without (state) (ottla_leader_partition_states{state="under_replicated"})
      - record: kafka_cluster_partition_underminisr
        expr: sum without (state) (ottla_leader_partition_states{state="under_min_isr"})
      - record: kafka_cluster_partition_atminisr
        expr: sum without (state) (ottla_leader_partition_states{state="at_min_isr"})

      # The controller
      - record: kafka_controller_kafkacontroller_activecontrollercount
        expr: ottla_controller_active
      - record: kafka_controller_controllerstats_uncleanleaderelections_total
        expr: ottla_controller_unclean_elections_total
      - record: kafka_controller_kafkacontroller_preferredreplicaimbalancecount
        expr: sum without (state) (ottla_leader_partition_states{state="not_preferred"})

      # Every node knows these counts, but only the active controller may add to a sum. A node without a quorum
      # reports its last faults too, so that the loss of the quorum resolves no alert.
      - record: kafka_controller_kafkacontroller_offlinepartitionscount
        expr: |
          sum without (state) (ottla_cluster_partitions{state="leaderless"})
          * clamp_max(ottla_controller_active + ottla_cluster_metadata_stale, 1)
      - record: kafka_controller_kafkacontroller_fencedbrokercount
        expr: |
          sum without (state) (ottla_cluster_brokers{state="fenced"})
          * clamp_max(ottla_controller_active + ottla_cluster_metadata_stale, 1)
      - record: kafka_controller_kafkacontroller_activebrokercount
        expr: sum without (state) (ottla_cluster_brokers{state="active"}) * ottla_controller_active

      # Traffic. As in Kafka, the series without a topic is the broker's total.
      - record: kafka_server_brokertopicmetrics_bytesin_total
        expr: ottla_topic_bytes_in_total or ottla_broker_bytes_in_total
      - record: kafka_server_brokertopicmetrics_bytesout_total
        expr: ottla_topic_bytes_out_total or ottla_broker_bytes_out_total
      - record: kafka_server_brokertopicmetrics_messagesin_total
        expr: ottla_topic_records_in_total or ottla_broker_records_in_total

      # Requests. As in Kafka, a request has failed only if the append or the read has, for an unforeseen reason.
      # So a change of leaders, a timeout, a denial or an offset out of range does not count.
      - record: kafka_server_brokertopicmetrics_totalproducerequests_total
        expr: sum without (api, error) (ottla_requests_total{api="Produce"})
      - record: kafka_server_brokertopicmetrics_failedproducerequests_total
        expr: |
          sum without (api, error) (ottla_requests_total{api="Produce",
            error=~"UNKNOWN_SERVER_ERROR|NOT_ENOUGH_REPLICAS|INVALID_(RECORD|TIMESTAMP|PRODUCER_EPOCH)|OUT_OF_ORDER_SEQUENCE_NUMBER|POLICY_VIOLATION"})
          or 0 * sum without (api, error) (ottla_requests_total{api="Produce"})
      - record: kafka_server_brokertopicmetrics_totalfetchrequests_total
        expr: sum without (api, error) (ottla_requests_total{api="Fetch"})
      - record: kafka_server_brokertopicmetrics_failedfetchrequests_total
        expr: |
          sum without (api, error) (ottla_requests_total{api="Fetch", error=~"UNKNOWN_SERVER_ERROR|CORRUPT_MESSAGE"})
          or 0 * sum without (api, error) (ottla_requests_total{api="Fetch"})
      - record: kafka_network_requestmetrics_requests_total
        expr: sum without (api, error) (label_replace(ottla_requests_total, "request", "$1", "api", "(.*)"))
      - record: kafka_network_requestmetrics_errors_total
        expr: sum without (api) (label_replace(ottla_requests_total, "request", "$1", "api", "(.*)"))
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          1000 * histogram_quantile(0.50, sum without (api) (
            label_replace(rate(ottla_request_duration_seconds_bucket[5m]), "request", "$1", "api", "(.*)")
          )) >= 0
        labels: {quantile: "0.50"}
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          1000 * histogram_quantile(0.95, sum without (api) (
            label_replace(rate(ottla_request_duration_seconds_bucket[5m]), "request", "$1", "api", "(.*)")
          )) >= 0
        labels: {quantile: "0.95"}
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          1000 * histogram_quantile(0.99, sum without (api) (
            label_replace(rate(ottla_request_duration_seconds_bucket[5m]), "request", "$1", "api", "(.*)")
          )) >= 0
        labels: {quantile: "0.99"}
      - record: kafka_server_socket_server_metrics_connection_count
        expr: ottla_connections

      # Logs
      - record: kafka_log_log_size
        expr: ottla_topic_size_bytes
      - record: kafka_log_logmanager_offlinelogdirectorycount
        expr: sum without (directory) (ottla_log_directory_offline)
      - record: kafka_log_logcleanermanager_uncleanable_partitions_count
        expr: ottla_log_cleaner_quarantined_partitions
