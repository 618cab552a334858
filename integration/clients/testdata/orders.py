"""librdkafka's counterpart of Orders.java, with the same output. The argument is the bootstrap servers."""

import itertools
import os
import sys
import threading
import time
from typing import Optional

from confluent_kafka import Consumer, KafkaError, Message, Producer

TOPIC = "orders"
stopping = threading.Event()


def say(*words: object) -> None:
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def text(message: Message) -> str:
    return (message.value() or b"").decode()


def produce(name: str, idempotent: bool) -> None:
    def delivered(error: Optional[KafkaError], message: Message) -> None:
        if error:
            say("error", name, error)
        else:
            say("ack", name, text(message))

    producer = Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": idempotent, "log_level": 3})
    for n in itertools.count():
        if stopping.is_set():
            break
        try:
            producer.produce(TOPIC, f"{name}-{n}".encode(), f"key{n % 50}".encode(), on_delivery=delivered)
        except Exception as error:  # an unknown topic, for example
            say("error", name, error)
        producer.poll(0)
        time.sleep(0.02)
    producer.flush()
    say("done", name)


def consume(protocol: str) -> None:
    name = f"librdkafka-{protocol}"
    config = {"bootstrap.servers": sys.argv[1], "group.id": name, "group.protocol": protocol, "log_level": 3}
    consumer = Consumer(config)
    consumer.subscribe([TOPIC])
    while True:
        message = consumer.poll(1)
        if message is not None and message.error():
            say("error", name, message.error())
        elif message is not None:
            say("got", name, text(message))


if "ONLY_CONSUME" not in os.environ:
    threading.Thread(target=produce, args=("librdkafka", False)).start()
    threading.Thread(target=produce, args=("librdkafka-idempotent", True)).start()
threading.Thread(target=consume, args=("classic",)).start()
threading.Thread(target=consume, args=("consumer",)).start()
sys.stdin.readline()
stopping.set()
