"""librdkafka's counterpart of java/Hasty.java."""
import itertools
import select
import sys

from confluent_kafka import Producer

topic, bootstrap = sys.argv[1:]
producer = Producer({"bootstrap.servers": bootstrap, "acks": "1"})


def delivered(error, message):
    if not error:
        print(message.value().decode(), int(message.latency() * 1000))


for n in itertools.count():
    value = f"librdkafka-{n}"
    producer.produce(topic, value, value, on_delivery=delivered)
    producer.poll(0)
    if n % 2 and select.select([sys.stdin], [], [], 0.001)[0]:
        break
producer.flush(60)
