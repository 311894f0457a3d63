"""Confluent's serializers against the schema registry: schemas.py BOOTSTRAP URL.

Writes one record to the topic of each language. Then it prints the first two
records of each: one that the test has encoded, and its own.
"""
import json
import os
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format
from google.rpc.error_details_pb2 import Help

import secured

bootstrap, url = sys.argv[1:]
registry = {"url": url}
if os.environ.get("LOGIN_MECHANISM") == "OAUTHBEARER":
    registry |= {"bearer.auth.credentials.source": "STATIC_TOKEN", "bearer.auth.token": os.environ["LOGIN_SECRET"],
                 "bearer.auth.logical.cluster": "unused", "bearer.auth.identity.pool.id": "unused"}
elif "LOGIN_MECHANISM" in os.environ:
    registry["basic.auth.user.info"] = f"{os.environ['LOGIN_USER']}:{os.environ['LOGIN_SECRET']}"
if url.startswith("https:"):
    registry["ssl.ca.location"] = os.environ["REGISTRY_CA"]
writing, reading = SchemaRegistryClient(dict(registry)), SchemaRegistryClient(dict(registry))
value = {"description": "python", "url": "ü"}
avro = json.dumps({"name": "Link", "type": "record", "doc": "a new version",
                   "fields": [{"name": "description", "type": "string"}, {"name": "url", "type": ["null", "string"]}]})
languages = {
    "avro": (AvroSerializer(writing, avro, conf={"schema.id.serializer": header_schema_id_serializer}), AvroDeserializer(reading), value),
    "json": (JSONSerializer(None, writing, conf={"auto.register.schemas": False, "use.latest.version": True}),
             JSONDeserializer(None, schema_registry_client=reading), value),
    # A nested message of a real file, which is sent as a descriptor.
    "protobuf": (ProtobufSerializer(Help.Link, writing), ProtobufDeserializer(Help.Link, schema_registry_client=reading), Help.Link(**value)),
}
producer = Producer({"bootstrap.servers": bootstrap, **secured.confluent()})
consumer = Consumer({"bootstrap.servers": bootstrap, **secured.confluent(), "group.id": "python", "enable.auto.commit": False, "fetch.wait.max.ms": 10})


def delivered(error, _):
    assert error is None, error


for topic, (serialize, deserialize, own) in languages.items():
    context = SerializationContext(topic, MessageField.VALUE, [])
    producer.produce(topic, serialize(own, context), headers=context.headers, on_delivery=delivered)
    producer.flush()
    consumer.assign([TopicPartition(topic, 0, 0)])
    for record in consumer.consume(2, 60):
        decoded = deserialize(record.value(), SerializationContext(topic, MessageField.VALUE, record.headers()))
        if topic == "protobuf":
            decoded = json_format.MessageToDict(decoded)
        print(topic, decoded["description"])
consumer.close()
