"""Writes six orders to the topic "orders"."""

import json
import os
import sys

from confluent_kafka import Producer


def main():
    producer = Producer({
        "bootstrap.servers": os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092"),
        "acks": "all",  # wait for all in-sync replicas
        "enable.idempotence": True,  # retries write nothing twice
        "delivery.timeout.ms": 30_000,
        "partitioner": "murmur2_random",  # the same partition for a key as in Java and Go
    })
    errors = []

    def delivered(error, record):
        if error:
            errors.append(error)
        else:
            print(f"wrote {record.key().decode()} to partition {record.partition()} at offset {record.offset()}")

    for i, item in enumerate(["tea", "milk", "bread", "rice", "salt", "oil"]):
        order = {"id": i + 1, "customer": f"customer-{i % 3 + 1}", "item": item}
        # Records with the same key go to the same partition, and so stay in order.
        producer.produce("orders", key=order["customer"], value=json.dumps(order), on_delivery=delivered)
        producer.poll(0)  # runs the callbacks of earlier records

    producer.flush()  # produce only queues a record; this waits for all results
    if errors:
        sys.exit(f"an order was not acknowledged: {errors[0]}")


if __name__ == "__main__":
    main()
