"""The work of the blocking Python recipe. ../ledger.ts describes what it records."""

import os
import time

import holdfast


def record(event: str, subject: object) -> None:
    with open("ledger", "a") as ledger:
        ledger.write(f"{os.environ['REPLICA']} {event} {subject}\n")


def report(lock: holdfast.Lock) -> None:
    record("started", lock.run)
    while os.path.exists("hold") and not lock.lost.is_set():
        time.sleep(0.1)
    record("interrupted" if lock.lost.is_set() else "finished", lock.run)


def consume(lock: holdfast.Lock) -> None:
    record("took", lock.partition)
    lock.lost.wait()
    time.sleep(0.2)
    record("left", lock.partition)
