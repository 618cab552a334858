"""Usage: secured.py work|stay FILE... The counterpart of Secured.java for librdkafka."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

PATIENCE = 120


def raise_refusal(error):
    """librdkafka retries a failed login forever, and tells only this callback."""
    if error.code() == KafkaError._AUTHENTICATION:
        raise KafkaException(error)


def send(writer, topic, *values):
    results = []
    for value in values:
        writer.produce(topic, value, on_delivery=lambda error, _: results.append(error))
    while len(results) < len(values):
        writer.poll(0.1)
    for error in filter(None, results):
        raise KafkaException(error)


def read(reader, count):
    messages = reader.consume(count, PATIENCE)
    return " ".join(m.error().name() if m.error() else m.value().decode() for m in messages)


def transact(name, login):
    reader = Consumer({**login, "group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    reader.subscribe([name])
    before = read(reader, 2)
    position = reader.position([TopicPartition(name, 0)])
    writer = Producer({**login, "transactional.id": name})
    writer.init_transactions(PATIENCE)
    writer.begin_transaction()
    send(writer, name, "c")
    writer.abort_transaction(PATIENCE)
    writer.begin_transaction()
    send(writer, name, "d")
    writer.send_offsets_to_transaction(position, reader.consumer_group_metadata(), PATIENCE)
    writer.commit_transaction(PATIENCE)
    after = read(reader, 1)
    offset = reader.committed([TopicPartition(name, 0)], PATIENCE)[0].offset
    reader.close()
    return f"read {before}, then {after}, offset {offset}"


def work(file, name, login):
    writer = Producer({**login, "error_cb": raise_refusal})
    send(writer, name, "a", "b")
    report = transact(name, login)
    try:
        send(writer, "forbidden", "x")
    except KafkaException as e:
        if e.args[0].code() != KafkaError.TOPIC_AUTHORIZATION_FAILED:
            raise
        report += ", forbidden topic denied"
    return report


def stay(file, name, login):
    writer = Producer({**login, "client.id": name})
    send(writer, name, "a", "b", "c")
    while os.path.exists(file):
        writer.poll(0.05)
    return "stayed"


def report(file):
    name = os.path.basename(file)
    with open(file) as lines:
        login = dict(line.rstrip("\n").split("=", 1) for line in lines)
    try:
        outcome = {"work": work, "stay": stay}[sys.argv[1]](file, name, login)
    except KafkaException as e:
        outcome = e.args[0].name()
    os.write(1, f"{name}: {outcome}\n".encode())  # in one piece, between librdkafka's log lines


with ThreadPoolExecutor(len(sys.argv)) as pool:
    list(pool.map(report, sys.argv[2:]))
