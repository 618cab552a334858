"""Runs librdkafka consumers on command; consumer_protocol_test.go describes the commands and the output.

Usage: consumer_host.py HOST:PORT
"""

import os
import sys
import threading

from confluent_kafka import Consumer, KafkaError


def say(*words):
    os.write(1, (" ".join(words) + "\n").encode())


def consume(member, subscription, settings, stopping):
    def listener(event):
        def report(_, partitions):
            for p in partitions:
                say(event, member, f"{p.topic}-{p.partition}")

        return report

    consumer = Consumer({"bootstrap.servers": sys.argv[1], "topic.metadata.refresh.interval.ms": 1000, **settings})
    consumer.subscribe([subscription], on_assign=listener("assigned"), on_revoke=listener("revoked"))
    while not stopping.is_set():
        message = consumer.poll(0.05)
        if message is not None and message.error() and message.error().code() == KafkaError._FATAL:
            say("failed", member, "fatal")
            break
    consumer.close()
    say("stopped", member)


members = {}
for line in sys.stdin:
    command, member, *rest = line.split()
    if command == "start":
        members[member] = threading.Event()
        settings = dict(setting.split("=") for setting in rest[1:])
        threading.Thread(target=consume, args=(member, rest[0], settings, members[member]), daemon=True).start()
    else:
        members[member].set()
os._exit(0)
