"""Prints what librdkafka's share consumer is told. The argument is the bootstrap address.

Each scenario's group and topic have the same name, and the test has prepared them.
"""

import sys
import time

from confluent_kafka import AcknowledgeType, ShareConsumer


def read(name, count, verdict=None):
    """Takes so many deliveries, and prints them in an order that does not depend on the polls."""
    config = {"bootstrap.servers": sys.argv[1], "group.id": name, "fetch.wait.max.ms": 100, "log_level": 3}
    if verdict:
        config["share.acknowledgement.mode"] = "explicit"
    seen, deadline = [], time.monotonic() + 20
    with ShareConsumer(config) as consumer:
        consumer.subscribe([name])
        while len(seen) < count and time.monotonic() < deadline:
            for m in consumer.poll(0.1):
                if m.error():
                    sys.exit(str(m.error()))
                seen.append((m.offset(), m.delivery_count(), m.key(), m.value()))
                if verdict:
                    consumer.acknowledge(m, verdict(m))
            for failure in filter(None, consumer.commit_sync().values()):
                print("commit:", failure)
    for delivery in sorted(seen):
        print(name, *delivery)
    if len(seen) < count:
        sys.exit(f"{len(seen)} of {count} deliveries")


def mixed(m):
    """Offset 1 is rejected, offset 2 is released until the delivery limit, and offset 3 once."""
    if m.offset() == 1:
        return AcknowledgeType.REJECT
    if m.offset() == 2 or (m.offset() == 3 and m.delivery_count() == 1):
        return AcknowledgeType.RELEASE
    return AcknowledgeType.ACCEPT


read("rd-implicit", 6)
read("rd-explicit", 9, mixed)
