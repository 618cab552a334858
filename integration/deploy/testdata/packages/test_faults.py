"""librdkafka's reaction to each fault, and the other verbs, on one shared cluster of three nodes."""

import json
import signal
import socket
import threading
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from ottla import Cluster, OttlaError, Record

IMPATIENT = {"socket.timeout.ms": 1000, "socket.connection.setup.timeout.ms": 1000}
IDEMPOTENT = {"enable.idempotence": True}


@pytest.fixture(scope="session")
def kafka_session() -> Iterator[Cluster]:
    with Cluster(3, apply="topics.yaml") as cluster:
        yield cluster


def send(producer: Producer, value: str) -> int | None:
    """Return the error code of the delivery report."""
    codes: list[int | None] = []
    producer.produce("orders", value, on_delivery=lambda error, _: codes.append(error.code() if error else None))
    assert producer.flush(60) == 0
    return codes[0]


def connected_producer(kafka: Cluster, settings: dict[str, Any] | None = None) -> Producer:
    """Return a producer that has written "first", and so knows the leader."""
    producer = Producer(kafka.client_settings | (settings or {}))
    assert send(producer, "first") is None
    return producer


def billing(kafka: Cluster) -> Consumer:
    settings = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    return Consumer(kafka.client_settings | settings | {"heartbeat.interval.ms": 100})


def values(kafka: Cluster, count: int = 0) -> list[bytes | None]:
    return [record.value for record in kafka.records("orders", count)]


def leader(producer: Producer) -> int:
    return int(producer.list_topics("orders", 60).topics["orders"].partitions[0].leader)


def test_retriable_error_is_retried(kafka: Cluster) -> None:
    with kafka.fail("Produce", topic="orders", error="NOT_ENOUGH_REPLICAS", times=3) as fault:
        connected_producer(kafka)
    assert fault.strikes == 3
    assert values(kafka) == [b"first"]


def test_final_error_reaches_only_its_client(kafka: Cluster) -> None:
    chosen, other = connected_producer(kafka, {"client.id": "chosen"}), connected_producer(kafka)
    with kafka.fail("Produce", client_id="chosen", error="MESSAGE_TOO_LARGE"):
        assert send(chosen, "refused") == KafkaError.MSG_SIZE_TOO_LARGE
        assert send(other, "other") is None
    assert send(chosen, "later") is None
    assert values(kafka) == [b"first", b"first", b"other", b"later"]


def test_impossible_faults_are_refused(kafka: Cluster) -> None:
    with pytest.raises(OttlaError, match="NOT_ENOUGH_REPLICAS"):
        kafka.fail("Produce", error="REBALANCE_IN_PROGRESS")
    with pytest.raises(OttlaError, match="topik"):
        kafka.disconnect(topik="orders")  # type: ignore[call-arg]


def test_delay_times_out_a_write_that_succeeded(kafka: Cluster) -> None:
    producer = connected_producer(kafka)
    impatient = Producer(kafka.client_settings | IMPATIENT | {"retries": 0})
    with kafka.delay("Produce", ms=60_000, times=1):
        assert send(impatient, "late") in (KafkaError._TIMED_OUT, KafkaError._MSG_TIMED_OUT)
    assert send(producer, "next") is None
    assert values(kafka) == [b"first", b"late", b"next"]


@pytest.mark.parametrize(("idempotence", "copies"), [(False, 2), (True, 1)])
def test_lost_response_doubles_without_idempotence(kafka: Cluster, idempotence: bool, copies: int) -> None:
    producer = connected_producer(kafka, {"enable.idempotence": idempotence})
    with kafka.lose_response("Produce", times=1) as fault:
        assert send(producer, "again") is None
    assert fault.strikes == 1
    assert values(kafka) == [b"first"] + [b"again"] * copies


def test_disconnect_doubles_nothing(kafka: Cluster) -> None:
    producer = connected_producer(kafka)
    fault = kafka.disconnect("Produce", times=2)
    assert send(producer, "once") is None
    assert fault.end() == 2
    assert values(kafka) == [b"first", b"once"]


@pytest.mark.parametrize("verb", ["pause", "cut"])
def test_producer_leaves_an_unreachable_leader(kafka: Cluster, verb: str) -> None:
    producer = connected_producer(kafka, IMPATIENT | IDEMPOTENT)
    old = leader(producer)
    with getattr(kafka, verb)(old), kafka.delay("Produce", ms=1, node=old % 3 + 1) as second:
        third = kafka.delay("Produce", ms=1, node=(old + 1) % 3 + 1)
        assert send(producer, "elsewhere") is None
        assert second.strikes + third.strikes > 0
    assert values(kafka, 2) == [b"first", b"elsewhere"]


def test_producer_follows_the_leader(kafka: Cluster) -> None:
    producer = connected_producer(kafka)
    old = leader(producer)
    new = kafka.move_leader("orders")
    assert new != old
    with kafka.delay("Produce", ms=1, node=new) as at_new_leader:
        assert send(producer, "moved") is None
    assert at_new_leader.strikes > 0
    assert kafka.move_leader("orders", 0, to=old) == old
    assert values(kafka) == [b"first", b"moved"]


def test_consumer_follows_the_coordinator(kafka: Cluster) -> None:
    connected_producer(kafka)
    with billing(kafka) as consumer:
        consumer.subscribe(["orders"])
        [record] = consumer.consume(1, 60)
        new = kafka.move_coordinator(group="billing")
        with kafka.delay("Heartbeat", ms=1, node=new) as at_new_coordinator:
            while at_new_coordinator.strikes == 0:
                assert consumer.poll(0.1) is None
        consumer.commit(message=record, asynchronous=False)
    kafka.await_caught_up("billing")


def test_rebalance_revokes_and_assigns_again(kafka: Cluster) -> None:
    connected_producer(kafka)
    events: list[str] = []
    with billing(kafka) as consumer:
        consumer.subscribe(
            ["orders"], on_assign=lambda *_: events.append("assign"), on_revoke=lambda *_: events.append("revoke")
        )
        assert [record.value() for record in consumer.consume(1, 60)] == [b"first"]
        kafka.rebalance("billing")
        while events.count("assign") < 2:
            consumer.poll(0.1)
        assert events == ["assign", "revoke", "assign"]


def test_fenced_producer_cannot_commit(kafka: Cluster) -> None:
    producer = Producer(kafka.client_settings | {"transactional.id": "payments"})
    producer.init_transactions(60)
    producer.begin_transaction()
    assert send(producer, "aborted") is None
    kafka.fence("payments")
    with pytest.raises(KafkaException) as raised:
        producer.commit_transaction(60)
    assert raised.value.args[0].code() == KafkaError._FENCED
    assert values(kafka) == []


def test_records_keep_bytes_and_nulls(kafka: Cluster) -> None:
    producer = Producer(kafka.client_settings)
    producer.produce("orders", None, b"\xff\x00", timestamp=4_000, headers=[("a", b"\xfe"), ("a", None)])
    producer.produce("orders", b"", timestamp=5_000)
    assert kafka.records("orders", 2) == [
        Record(0, 0, 4_000, b"\xff\x00", None, [("a", b"\xfe"), ("a", None)]),
        Record(0, 1, 5_000, None, b"", []),
    ]
    with pytest.raises(OttlaError, match="records"):
        kafka.records("orders", 3, timeout=0.2)


def test_await_caught_up_needs_a_commit(kafka: Cluster) -> None:
    connected_producer(kafka)
    with billing(kafka) as consumer:
        consumer.subscribe(["orders"])
        [record] = consumer.consume(1, 60)
        with pytest.raises(OttlaError, match="billing"):
            kafka.await_caught_up("billing", timeout=0.2)
        consumer.commit(message=record, asynchronous=False)
        kafka.await_caught_up("billing")


def test_reset_leaves_only_what_was_applied(kafka: Cluster) -> None:
    def registry(path: str, body: object = None) -> Any:
        data = json.dumps(body).encode() if body else None
        request = urllib.request.Request(kafka.registry_url + path, data, {"Content-Type": "application/json"})
        with urllib.request.urlopen(request) as response:
            return json.load(response)

    registry("/subjects/orders-value/versions", {"schema": '"string"'})
    assert registry("/subjects") == ["orders-value"]
    with connected_producer(kafka) as producer:
        producer.produce("applied", "old")
        kafka.records("applied", 1)
    kafka.fail("Produce", error="MESSAGE_TOO_LARGE")
    kafka.kill(3)
    kafka.reset()
    assert registry("/subjects") == []
    assert kafka.records("applied") == []
    assert len(connected_producer(kafka).list_topics(timeout=60).brokers) == 3
    assert values(kafka) == [b"first"]


def test_interrupted_command_leaves_the_cluster_usable(kafka: Cluster) -> None:
    producer = connected_producer(kafka)
    threading.Timer(0.2, signal.pthread_kill, [threading.get_ident(), signal.SIGINT]).start()
    with pytest.raises(KeyboardInterrupt):
        kafka.records("orders", 2)
    assert send(producer, "second") is None
    assert kafka.records("applied") == []


def test_interrupted_wait_may_be_longer_than_the_next_commands_timeout() -> None:
    with Cluster(timeout=5) as kafka:
        threading.Timer(0.2, signal.pthread_kill, [threading.get_ident(), signal.SIGINT]).start()
        with pytest.raises(KeyboardInterrupt):
            kafka.records("orders", 1, timeout=7)
        kafka.reset()
        assert kafka.data.exists()


def test_secured_cluster_needs_its_settings() -> None:
    with Cluster(3, secure=True) as kafka:
        assert kafka.security
        assert kafka.client_settings["ssl.ca.location"] == kafka.security.ca_file
        connected_producer(kafka)
        assert values(kafka) == [b"first"]
        errors: list[int] = []
        wrong = {"sasl.password": "wrong", "error_cb": lambda error: errors.append(error.code())}
        stranger = Producer(kafka.client_settings | wrong)
        while KafkaError._AUTHENTICATION not in errors:
            stranger.produce("orders", "refused")
            stranger.poll(0.1)
        kafka.reset()
        connected_producer(kafka)
        assert values(kafka) == [b"first"]


def test_port_and_advertised_address() -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with Cluster(port=port, advertise=[f"localhost:{port}"]) as kafka:
        [broker] = Producer({"bootstrap.servers": f"127.0.0.1:{port}"}).list_topics(timeout=60).brokers.values()
        assert (broker.host, broker.port) == ("localhost", port)
        assert kafka.security is None
