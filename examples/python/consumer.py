"""Reads the topic "orders" as a member of a group, until Ctrl-C."""

import json
import os
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException


def bill(order):
    """Stands for your work. After a crash it may get an order a second time."""
    print(f"billed order {order['id']}: {order['item']} for {order['customer']}", flush=True)


def main():
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())

    consumer = Consumer({
        "bootstrap.servers": os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092"),
        "group.id": "billing-python",
        "auto.offset.reset": "earliest",  # where a new group begins
        "enable.auto.commit": False,
    })
    try:
        consumer.subscribe(["orders"])
        while not stop.is_set():
            record = consumer.poll(timeout=1)
            if record is None:
                continue
            if error := record.error():
                if error.fatal():
                    raise KafkaException(error)
                print(f"reading: {error}", file=sys.stderr)  # the client tries again
                continue
            try:
                order = json.loads(record.value())
            except (TypeError, ValueError) as error:
                sys.exit(f"partition {record.partition()}, offset {record.offset()} is no order: {error}")
            bill(order)
            try:
                # Commit after the work, so that a crash loses no order.
                consumer.commit(message=record, asynchronous=False)
            except KafkaException as error:
                print(f"not committed, so orders may come again: {error}", file=sys.stderr)
    finally:
        consumer.close()  # leaves the group, so that others take over at once


if __name__ == "__main__":
    main()
