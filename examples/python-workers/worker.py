"""One of several workers that share four shards and a scheduled job. Its argument is its name."""

import json
import os
import signal
import sys

import holdfast


def say(**line: object) -> None:
    # One write, so that the lines of several threads do not mix.
    os.write(1, f"{json.dumps(line)}\n".encode())


def consume(lock: holdfast.Lock) -> None:
    say(started=lock.partition, token=lock.token)
    while not lock.lost.wait(0.1):
        pass  # Process one batch here, and send lock.token with its reads and writes.
    say(stopped=lock.partition)


def report(lock: holdfast.Lock) -> None:
    say(run=lock.run)


def stop(*_: object) -> None:
    for number in signal.SIGTERM, signal.SIGINT:
        signal.signal(number, lambda *_: None)  # A second exit would end the drain.
    sys.exit(0)


for number in signal.SIGTERM, signal.SIGINT:
    signal.signal(number, stop)

# Closing the client lets a run finish, and waits for the current batches.
with holdfast.Client(owner=sys.argv[1], ttl=6) as client:
    reports = client.schedule("shard-report", "*/2 * * * * *", report)
    shards = client.partitions("shards", 4, consume)
    while not (reports.wait(1) or shards.wait(1)):  # Raises the error that ends either worker.
        pass
