# One node for development: docker compose -f deploy/compose/one-node.yaml up
#
# Clients on the host connect to localhost:9092, and other containers to ottla:19092. The console is at
# http://localhost:9080. Nothing asks for a login, so the ports are published on the loopback address only.
name: ottla
services:
  ottla:
    image: ottla:1.1.0
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9080:9080
    environment:
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://ottla:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
      OTTLA_CONSOLE: "on"
      OTTLA_REGISTRY: "on"
      OTTLA_SQS: "on"
      OTTLA_REST: "on"
    volumes:
      - data:/var/lib/kafka/data
    stop_grace_period: 1m
volumes:
  data:
