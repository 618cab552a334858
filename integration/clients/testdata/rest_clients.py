"""Runs a published client of Confluent's REST API v2 on three nodes: rest_clients.py CLIENT URL URL URL."""

import sys
from collections.abc import Callable

import kafka_rest
from pymapr_kafkarest.kafkarest import MaprKlient, MaprKProducer

ORDERS = [{"id": i, "note": "grüße"} for i in range(5)]


def expect(poll: Callable[[], list[dict]], want: list[dict]) -> None:
    got: list[dict] = []
    for _ in range(60):
        got += [{"key": record["key"], "value": record["value"]} for record in poll()]
        if len(got) >= len(want):
            break
    assert got == want, f"got {got}, want {want}"


def nlp(urls: list[str]) -> None:
    """Writes JSON and reads binary. The group resumes on each node after what it has read."""
    # This client's consumer appends "-response" to the topic's name.
    producer = kafka_rest.Producer(kafka_rest_api_url=urls[0], topic_id="nlp-response")
    for url in urls:
        keys = producer.produce(ORDERS, "orders")
        want = [{"key": k, "value": {"endpoint": "orders", "payload": v}} for k, v in zip(keys, ORDERS)]
        with kafka_rest.Consumer(kafka_rest_api_url=url, topic_id="nlp", consumer_group="nlp") as consumer:
            expect(consumer.consume_earliest, want)


def pymapr(urls: list[str]) -> None:
    """Writes and reads JSON, follows base_uri, seeks, and replaces an instance of the same name."""
    records = [{"key": str(order["id"]), "value": order} for order in ORDERS]
    producer = MaprKProducer(urls[0] + "/", headers={})
    producer.produce(records, "pymapr")
    want = records * (1 + producer.retry)  # this client repeats a request even after status 200

    consumer = MaprKlient(urls[1] + "/", "pymapr", headers={}, topics=["pymapr"], follow_base_uri=True)
    consumer.connect()
    consumer.subscribe()
    expect(consumer.consume, want)
    expect(lambda: consumer.consume(position=3), want[3:])
    expect(lambda: consumer.consume(seek="beginning"), want)

    consumer.connect(clear=True)
    consumer.subscribe()
    producer.produce(records[-1:], "pymapr")
    expect(consumer.consume, records[-1:] * (1 + producer.retry))


{"nlp": nlp, "pymapr": pymapr}[sys.argv[1]](sys.argv[2:])
