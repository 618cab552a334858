"""Runs the requests of registry_test.go with confluent-kafka's serializers, one line of JSON each."""

import base64
import json
import sys
import traceback

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, json_format, message_factory


def registry_of(request):
    config = {"url": request["url"]}
    if request["user"]:
        config["basic.auth.user.info"] = f"{request['user']}:{request['password']}"
    return SchemaRegistryClient(config)


def kafka_config(request):
    config = {"bootstrap.servers": request["broker"]}
    if request["user"]:
        config |= {
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": request["ca"],
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": request["user"],
            "sasl.password": request["password"],
        }
    return config


def order_class(schema):
    pool = descriptor_pool.DescriptorPool()
    for descriptor in schema["descriptors"]:
        pool.AddSerializedFile(base64.b64decode(descriptor))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def serialize(registry, schema, config, order, context):
    if schema["type"] == "PROTOBUF":  # this serializer registers the imports itself
        message = order_class(schema)(**order)
        return ProtobufSerializer(type(message), registry, config)(message, context)
    name, customer = schema["reference"], Schema(schema["customer"], schema["type"])
    registry.register_schema(name, customer)
    reference = SchemaReference(name, name, registry.lookup_schema(name, customer).version)
    serializer = AvroSerializer if schema["type"] == "AVRO" else JSONSerializer
    whole = Schema(schema["text"], schema["type"], [reference])
    return serializer(schema_registry_client=registry, schema_str=whole, conf=config)(order, context)


def deserializer(registry, schema):
    if schema["type"] == "AVRO":
        return AvroDeserializer(registry)
    if schema["type"] == "JSON":
        return JSONDeserializer(None, schema_registry_client=registry)
    deserialize = ProtobufDeserializer(order_class(schema), schema_registry_client=registry)
    return lambda value, context: json_format.MessageToDict(deserialize(value, context))


def check(error, _message=None):
    if error:
        raise KafkaException(error)


def write(request):
    config = {"schema.id.serializer": header_schema_id_serializer} if request["inHeader"] else {}
    context = SerializationContext(request["topic"], MessageField.VALUE, [])
    with registry_of(request) as registry:
        value = serialize(registry, request["schema"], config, request["order"], context)
    producer = Producer(kafka_config(request))
    producer.produce(request["topic"], value, headers=context.headers, on_delivery=check)
    producer.flush()


def read(request):
    config = kafka_config(request) | {"group.id": "orders-python"}
    with registry_of(request) as registry, Consumer(config) as consumer:
        deserialize = deserializer(registry, request["schema"])
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in request["topics"]])
        orders = []
        for message in consumer.consume(request["count"]):
            check(message.error())
            context = SerializationContext(message.topic(), MessageField.VALUE, message.headers())
            orders.append(deserialize(message.value(), context))
        return orders


def answer(operation, request):
    try:
        return {"orders": {"write": write, "read": read}[operation](request)}
    except SchemaRegistryError as error:
        return {"error": f"status {error.http_status_code}: {error}"}
    except Exception:
        return {"error": traceback.format_exc()}


for line in sys.stdin:
    print(json.dumps(answer(*json.loads(line))), flush=True)
