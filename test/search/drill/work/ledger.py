"""The records of all Python applications, which ../ledger.ts describes."""

import contextlib
import contextvars
import os
import time
import uuid

import holdfast

current_work = contextvars.ContextVar("current_work", default="- - 0")


def record(event):
    with open("ledger", "a") as ledger:
        ledger.write(f"{os.environ['REPLICA']} {event} {current_work.get()} {time.time_ns() // 1_000_000}\n")


def is_set(state):
    return os.path.exists(state)


def start(lock):
    """Records the start of a piece of work, and returns the ID of its invoice."""
    invoice = lock.run or str(uuid.uuid4())
    current_work.set(f"{invoice} {lock.name} {lock.token}")
    record("started")
    return invoice


def must_stall():
    return is_set(f"stall-{os.environ['REPLICA']}")


def stall():
    record("stalled")
    while must_stall():
        time.sleep(0.1)


@contextlib.contextmanager
def recording_outcome():
    try:
        yield
    except BaseException as error:
        if isinstance(error, holdfast.StaleToken):
            record("rejected")
        record("failed")
        raise
    record("finished")
