"""The workload of clients_test.go, until SIGTERM.

Usage: moving.py (produce BROKERS TOPIC ID FIRST IN_FLIGHT | consume BROKERS TOPIC GROUP PROTOCOL)
"""

import signal
import sys
import time

from confluent_kafka import Consumer, Producer

stopping = []
signal.signal(signal.SIGTERM, lambda number, _: stopping.append(number))


def show(error, m):
    if error:
        sys.exit(str(error))
    print(m.partition(), m.offset(), m.value().decode(), flush=True)


def produce(brokers, topic, name, first, in_flight):
    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True, "on_delivery": show})
    n = int(first)
    while not stopping:
        if len(producer) < int(in_flight):
            producer.produce(topic, f"{name} {n}", f"{name}-{n % 10}")
            n += 1
        producer.poll(0)
        time.sleep(0.01)
    producer.flush()


def consume(brokers, topic, group, protocol):
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": group, "group.protocol": protocol,
                         "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while not stopping:
        if (m := consumer.poll(0.1)) is not None:
            show(m.error(), m)
    consumer.close()


{"produce": produce, "consume": consume}[sys.argv[1]](*sys.argv[2:])
