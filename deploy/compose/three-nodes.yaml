# Three nodes for development: docker compose -f deploy/compose/three-nodes.yaml up
#
# Clients on the host connect to localhost:9092, 9192 or 9292, and other containers to ottla-1:19092 and so on. The
# console is at http://localhost:9080. Nothing asks for a login, so the ports are published on the loopback address only.
name: ottla-cluster

x-node: &node
  image: ottla:1.1.0
  stop_grace_period: 1m

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: HOST://:9092,CONTAINERS://:19092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@ottla-1:9093,2@ottla-2:9093,3@ottla-3:9093
  OTTLA_CONSOLE: "on"
  OTTLA_REGISTRY: "on"
  OTTLA_SQS: "on"
  OTTLA_REST: "on"

services:
  ottla-1:
    <<: *node
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9080:9080
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://ottla-1:19092
    volumes:
      - data-1:/var/lib/kafka/data
  ottla-2:
    <<: *node
    ports:
      - 127.0.0.1:9192:9092
      - 127.0.0.1:9180:9080
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9192,CONTAINERS://ottla-2:19092
    volumes:
      - data-2:/var/lib/kafka/data
  ottla-3:
    <<: *node
    ports:
      - 127.0.0.1:9292:9092
      - 127.0.0.1:9280:9080
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9292,CONTAINERS://ottla-3:19092
    volumes:
      - data-3:/var/lib/kafka/data

volumes:
  data-1:
  data-2:
  data-3:
