"""python_clients.py faust|pinned|guess BROKER: one client of an older generation. Prints what it saw."""
import asyncio
import os
import sys

import aiokafka
import faust
import kafka
from kafka.admin import NewTopic

BROKER = sys.argv[2]


async def count_with_faust() -> None:
    """Faust creates its leader topic and the table's changelog with CreateTopics 1."""
    app = faust.App("counter", broker=f"kafka://{BROKER}", web_enabled=False, datadir=os.environ["HOME"],
                    topic_partitions=1, stream_recovery_delay=0.1)
    words, counts = app.topic("words", value_serializer="raw", internal=True), app.Table("counts", default=int)
    done = asyncio.Event()

    @app.agent(words)
    async def count(stream: faust.StreamT) -> None:
        async for word in stream:
            counts[word.decode()] += 1
            if word == b"end":
                done.set()

    await app.start()
    for word in (b"a", b"b", b"a", b"end"):
        await words.send(value=word)
    await done.wait()
    print(sorted(counts.items()), file=sys.__stdout__, flush=True)
    await app.stop()


def write_pinned() -> None:
    kafka.KafkaAdminClient(bootstrap_servers=BROKER).create_topics([NewTopic("pinned", 1, 1)])
    sent = []
    for version in ((0, 8, 2), (0, 9), (0, 10)):
        for codec in (None, "gzip", "snappy", "lz4"):
            producer = kafka.KafkaProducer(bootstrap_servers=BROKER, api_version=version, compression_type=codec)
            sent.append(f"{version} {codec} ".encode() * 20)
            producer.send("pinned", sent[-1]).get()
            producer.close()
    for version in (None, (0, 8, 2), (0, 9), (0, 10)):
        consumer = kafka.KafkaConsumer("pinned", bootstrap_servers=BROKER, api_version=version,
                                       auto_offset_reset="earliest")
        print("read", sum(next(consumer).value == value for value in sent))


async def guess() -> None:
    client = aiokafka.AIOKafkaClient(bootstrap_servers=BROKER)
    await client.bootstrap()
    print(kafka.KafkaClient(bootstrap_servers=BROKER).check_version(), client.api_version)
    await client.close()


if sys.argv[1] == "pinned":
    write_pinned()
else:
    asyncio.run({"faust": count_with_faust, "guess": guess}[sys.argv[1]]())
