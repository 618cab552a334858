"""librdkafka's counterpart of Poisoned.java, with the same output. Arguments: bootstrap servers, and groups."""

import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition


def say(*words: object) -> None:
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def consume(consumer: Consumer, group: str, crashes: bool) -> None:
    """A consumer that crashes commits after each record. The other commits automatically, and seeks back."""
    consumer.subscribe(["orders"])
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            say("error", group, message.error())
            continue
        say("got", group, (message.value() or b"").decode())
        if message.value() == b"poison":
            time.sleep(1)
            if crashes:
                return
            consumer.seek(TopicPartition("orders", 0, message.offset() or 0))
        elif crashes:
            consumer.commit(message=message, asynchronous=False)


def consume_forever(group: str) -> None:
    _, protocol, style = group.split("-")
    config = {
        "bootstrap.servers": sys.argv[1],
        "group.id": group,
        "group.protocol": protocol,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": style != "crash",
        "log_level": 3,
    }
    while True:
        consumer = Consumer(config)
        try:
            consume(consumer, group, style == "crash")
        except KafkaException as error:
            say("error", group, error)
            if style != "crash":
                return  # only a consumer that crashes is restarted
        consumer.close()


for name in sys.argv[2:]:
    threading.Thread(target=consume_forever, args=(name,)).start()
