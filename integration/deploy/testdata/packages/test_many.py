"""200 tests with the same topic, on the default session fixture. Each leaves a fault behind."""

import pytest
from confluent_kafka import Producer
from ottla import Cluster


@pytest.mark.parametrize("number", range(200))
def test_sees_only_its_own_record(kafka: Cluster, number: int) -> None:
    fault = kafka.fail("Produce", topic="orders", error="NOT_ENOUGH_REPLICAS", times=1)
    with Producer(kafka.client_settings | {"retry.backoff.ms": 10}) as producer:
        producer.produce("orders", str(number))
        assert producer.flush(60) == 0
    assert fault.strikes == 1
    assert [record.value for record in kafka.records("orders")] == [b"%d" % number]
    kafka.disconnect()
