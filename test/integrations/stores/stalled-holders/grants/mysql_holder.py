"""Increments a counter in MySQL for each line of input, under a multi-lock whose last name is the counter's."""

import contextlib
import os
import sys

from sqlalchemy import create_engine, text

import holdfast

# THE RECIPES

engine = create_engine(f"mysql+pymysql://holder@127.0.0.1:{os.environ['MYSQL_PORT']}/shop", pool_size=1)
client = holdfast.Client(ttl=600, timeout=600)


def increment(lock, name, amount):
    try:
        with multi_lock_session(engine, lock) as session:
            value = session.scalar(text("SELECT value FROM counters WHERE name = :name"), {"name": name})
            update = text("UPDATE counters SET value = :value WHERE name = :name")
            session.execute(update, {"value": value + amount, "name": name})
        return "acknowledged"
    except Exception as error:
        return "stale" if "LK412" in str(error) else repr(error)


for line in sys.stdin.buffer:
    resource, _token, amount = line.decode().split()
    names = resource.split(",")
    with contextlib.suppress(holdfast.LockLost), client.lock_all(names) as lock:
        outcome = increment(lock, names[-1], int(amount))
    print(outcome)
