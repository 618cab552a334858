"""client.py BROKERS TOKEN_URL CLIENT SECRET TOPIC GROUP TRANSACTIONAL_ID

Writes a record in a transaction and reads it in a group, with librdkafka. Prints the record or the first error's name.
"""

import sys

from confluent_kafka import Consumer, KafkaException, Producer

brokers, token_url, client, secret, topic, group, transactional_id = sys.argv[1:]
login = {
    "bootstrap.servers": brokers,
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "OAUTHBEARER",
    "sasl.oauthbearer.method": "oidc",
    "sasl.oauthbearer.token.endpoint.url": token_url,
    "sasl.oauthbearer.client.id": client,
    "sasl.oauthbearer.client.secret": secret,
}


def write():
    errors = []
    producer = Producer(login | {"transactional.id": transactional_id})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce(topic, b"from librdkafka", on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])
    producer.commit_transaction()


def read():
    consumer = Consumer(login | {"group.id": group, "auto.offset.reset": "earliest"})
    try:
        consumer.subscribe([topic])
        record = consumer.poll()
        if record.error():
            raise KafkaException(record.error())
        consumer.commit(asynchronous=False)
        return record.value().decode()
    finally:
        consumer.close()


try:
    write()
    print(read())
except KafkaException as e:
    print(e.args[0].name())
