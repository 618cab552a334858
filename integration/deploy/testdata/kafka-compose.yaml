# Nothing in this file is specific to ottla but the image.
x-kafka: &kafka
  CLUSTER_ID: b3R0bGEtZXhhbXBsZS1pZA
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker-1:9093,2@broker-2:9093,3@controller:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: 1
  KAFKA_HEAP_OPTS: -Xmx512m
  KAFKA_LOG_DIRS: /tmp/kraft-combined-logs

x-broker: &broker
  <<: *kafka
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://0.0.0.0:9092
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT

services:
  broker-1:
    image: ottla:1.1.0
    ports: ["29092:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-1:19092,PLAINTEXT_HOST://localhost:29092
    healthcheck:
      test: /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server broker-1:19092 >/dev/null 2>&1 || exit 1
  broker-2:
    image: ottla:1.1.0
    ports: ["39092:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-2:19092,PLAINTEXT_HOST://localhost:39092
    healthcheck:
      test: [CMD, /opt/kafka/bin/kafka-topics.sh, --bootstrap-server, "broker-2:19092", --list]
  controller:
    image: ottla:1.1.0
    environment:
      <<: *kafka
      KAFKA_NODE_ID: 3
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
    healthcheck:
      test: [CMD-SHELL, nc -z localhost 9093]
  setup:
    image: ottla:1.1.0
    command:
      - /bin/bash
      - -ec
      - |
        until nc -z broker-1 19092; do sleep 1; done
        sleep 0.1
        /opt/kafka/bin/kafka-topics.sh --bootstrap-server broker-1:19092 --create --if-not-exists \
          --topic orders --partitions 3 --replication-factor 1 --config cleanup.policy=compact
        /opt/kafka/bin/kafka-topics.sh --bootstrap-server broker-1:19092 --list
