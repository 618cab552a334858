"""The test that BenchmarkFirstRecord times. With KAFKA in the environment, it uses that broker and starts none."""

import os
import time

import pytest
from confluent_kafka import Consumer, Producer


def test_first_record(request: pytest.FixtureRequest) -> None:
    started = time.perf_counter()
    config = {"bootstrap.servers": os.getenv("KAFKA") or request.getfixturevalue("kafka_broker").bootstrap_servers}
    producer = Producer(config)
    producer.produce("orders", "hello")
    assert producer.flush(60) == 0
    with Consumer({**config, "group.id": "billing", "auto.offset.reset": "earliest"}) as consumer:
        consumer.subscribe(["orders"])
        assert [record.value() for record in consumer.consume(1, 60)] == [b"hello"]
        print(f"\nseconds: {time.perf_counter() - started}")
