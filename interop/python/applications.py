"""Runs one client of librdkafka for each role. interop/migration/trip_clients_test.go has the commands."""
import os
import sys
import threading
import traceback

from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer

import secured

address, topic, *roles = sys.argv[1:]


def check(errors):
    for error in errors:
        if error:
            raise KafkaException(error)


def numbers(records):
    check(r.error() for r in records)
    return [n for r in records for n in (r.partition(), r.offset(), int(r.value()))]


def producer(config, role):
    if role == "transactional":
        config["transactional.id"] = config["client.id"]
    client = Producer({**config, "enable.idempotence": True})
    if role == "transactional":
        client.init_transactions()

    def send(*values):
        sent = {}
        for partition, value in enumerate(values):
            client.produce(topic, value, partition=partition, on_delivery=lambda _, r: sent.update({r.partition(): r}))
        client.flush()
        check(r.error() for r in sent.values())
        return [-1 if r.offset() is None else r.offset() for _, r in sorted(sent.items())]

    return {"send": send, "begin": client.begin_transaction, "commit": client.commit_transaction, "abort": client.abort_transaction}


def consumer(config, protocol):
    client = Consumer({**config, "group.id": config["client.id"], "group.protocol": protocol,
                       "auto.offset.reset": "earliest", "enable.auto.commit": False})
    client.subscribe([topic])
    return {"poll": lambda: numbers(client.consume(500, 0.1)), "acknowledge": lambda: check(p.error for p in client.commit(asynchronous=False))}


def share_consumer(config, _):
    client = ShareConsumer({**config, "group.id": config["client.id"]})
    client.subscribe([topic])
    return {"poll": lambda: numbers(list(client.poll(1))), "acknowledge": lambda: check(client.commit_sync().values())}


def serve(fd, role):
    try:
        create = {"idempotent": producer, "transactional": producer, "share": share_consumer}.get(role, consumer)
        commands = create({"bootstrap.servers": address, "client.id": "librdkafka-" + role, **secured.confluent()}, role)
        out = open(fd + 1, "w")
        for line in open(fd):
            name, *args = line.split()
            try:
                answer = commands[name](*args) or []
            except KafkaException as e:
                answer = repr(e)
            print(answer, file=out, flush=True)
    except Exception:
        traceback.print_exc()
    os._exit(1)


for i, role in enumerate(roles):
    threading.Thread(target=serve, args=(3 + 2 * i, role)).start()
