"""Increments a counter in PostgreSQL for each line of input, under the kind of lock that the first argument names.

The resource of a multi-lock lists its names with commas. The last one is the counter's.
"""

import contextlib
import os
import sys
from concurrent.futures import Future

import psycopg

import holdfast
from holdfast.postgres import guard_transaction


def increment(lock, counter, amount):
    try:
        with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
            guard_transaction(connection, lock, idle_timeout=4)
            (value,) = connection.execute("SELECT value FROM counters WHERE name = %s", [counter]).fetchone()
            connection.execute("UPDATE counters SET value = %s WHERE name = %s", [value + amount, counter])
        return "acknowledged"
    except holdfast.StaleToken:
        return "stale"
    except Exception as error:
        return repr(error)


def work_on_partition(client, group, work):
    """A worker that is stopping keeps its partition until the work ends, and does not compete for it after a loss."""
    worker = Future()

    def leave_and_work(lock):
        worker.result().stop()
        work(lock)

    worker.set_result(client.partitions(group, 1, leave_and_work))
    worker.result().wait()


def increment_under(kind, names, amount):
    counter = names[-1]
    outcomes = []

    def work(lock):
        # A leader that has lost its lock campaigns again.
        if not outcomes:
            outcomes.append(increment(lock, counter, amount))

    with holdfast.Client(ttl=600, timeout=600) as client, contextlib.suppress(holdfast.LockLost):
        match kind:
            case "multi-lock":
                with client.lock_all(names) as lock:
                    work(lock)
            case "election":
                client.lead(counter, work)
            case "run":
                client.once(counter, f"add {amount}", work)
            case "partition":
                work_on_partition(client, counter, work)
    return outcomes[0]


for line in sys.stdin.buffer:
    resource, _token, amount = line.decode().split()
    print(increment_under(sys.argv[1], resource.split(","), int(amount)))
