"""Ships the orders of the topic "orders" as a member of a share group, until Ctrl-C.

The group's configs say how long a failed order waits, and whether the orders of a customer stay in sequence.
"""

import json
import os
import signal
import sys
import threading

from confluent_kafka import AcknowledgeType, Message, ShareConsumer


def ship(order: dict[str, object], delivery: int) -> None:
    """Stands for your work. It may get an order again that it has finished."""
    if order["item"] == "milk" and delivery < 3:
        raise RuntimeError("no milk in stock")
    print(f"shipped order {order['id']}: {order['item']} for {order['customer']}", flush=True)


def handle(record: Message) -> AcknowledgeType:
    """Releases a record if another try may help, and rejects it if none will."""
    try:
        order = json.loads(record.value() or b"")
        ship(order, record.delivery_count())
    except (KeyError, TypeError, ValueError) as error:
        print(f"partition {record.partition()}, offset {record.offset()} is no order: {error}", file=sys.stderr)
        return AcknowledgeType.REJECT
    except RuntimeError as error:
        print(f"order {order['id']} failed in delivery {record.delivery_count()}: {error}", file=sys.stderr)
        return AcknowledgeType.RELEASE
    return AcknowledgeType.ACCEPT


def main() -> None:
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())

    consumer = ShareConsumer({
        "bootstrap.servers": os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092"),
        "group.id": "shipping",
        "share.acknowledgement.mode": "explicit",
        "fetch.wait.max.ms": 10,  # the client asks one broker at a time, and would wait 500 ms at each idle one
    })
    try:
        consumer.subscribe(["orders"])
        while not stop.is_set():
            for record in consumer.poll(1):
                consumer.acknowledge(record, handle(record))
            for partition, error in consumer.commit_sync().items():
                if error:
                    print(f"not acknowledged in {partition}, so orders may come again: {error}", file=sys.stderr)
    finally:
        consumer.close()  # releases the records that this worker still holds


if __name__ == "__main__":
    main()
