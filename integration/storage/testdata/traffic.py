"""The traffic of traffic_test.go.

Usage: traffic.py BROKERS CLIENT_ID (write | read TOPIC ISOLATION | take QUEUE COUNT).
"""

import itertools
import select
import sys

from confluent_kafka import Consumer, KafkaError, Producer, ShareConsumer, TopicPartition

config = {"bootstrap.servers": sys.argv[1], "client.id": sys.argv[2]}


def send(producer, records):
    """Returns once all records, each (topic, partition, key, value), are acknowledged."""
    errors = []
    for topic, partition, key, value in records:
        producer.produce(topic, value, key, partition, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if any(errors):
        sys.exit(str(errors))


def write():
    """Writes rounds until the standard input ends, and prints a line for each."""
    idempotent = Producer({**config, "enable.idempotence": True})
    transactional = Producer({**config, "transactional.id": "rd"})
    transactional.init_transactions()
    for n in itertools.count():
        transactional.begin_transaction()
        send(transactional, [("orders", p, None, f"rd-{n}") for p in range(3)])
        if n % 3 == 2:
            transactional.abort_transaction()
        else:
            transactional.commit_transaction()
        send(idempotent, [("state", 0, f"rd-{n % 10}", str(n)), ("jobs", 0, None, f"rd-{n}")])
        print(n, flush=True)
        if select.select([sys.stdin], [], [], 0.02)[0]:
            break
    send(idempotent, [("state", 0, f"rd-{key}", None) for key in range(3)])


def show(m):
    if m.error():
        sys.exit(str(m.error()))
    print(m.partition(), m.offset(), (m.key() or b"-").decode(), (m.value() or b"-").decode())


def read(topic, isolation):
    consumer = Consumer({**config, "group.id": "unused", "enable.auto.commit": False, "isolation.level": isolation,
                         "auto.offset.reset": "error", "enable.partition.eof": True, "fetch.wait.max.ms": 100})
    for p in sorted(consumer.list_topics(topic).topics[topic].partitions):
        consumer.assign([TopicPartition(topic, p, 0)])
        while not ((m := consumer.poll()).error() and m.error().code() == KafkaError._PARTITION_EOF):
            show(m)
    consumer.close()


def take(queue, count):
    count = int(count)
    with ShareConsumer({**config, "group.id": queue}) as consumer:
        consumer.subscribe(["jobs"])
        while count > 0:
            for m in consumer.poll(0.1):
                show(m)
                count -= 1
            for failure in filter(None, consumer.commit_sync().values()):
                sys.exit(str(failure))


{"write": write, "read": read, "take": take}[sys.argv[3]](*sys.argv[4:])
