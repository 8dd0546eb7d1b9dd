"""Increments a counter through redis-py for each line of input."""

import os
import sys
from types import SimpleNamespace

from redis import Redis, ResponseError

# THE RECIPE

# Without a timeout, the client does not resend a command that the relay holds back.
client = Redis(host="127.0.0.1", port=int(os.environ["REDIS_PORT"]), socket_timeout=None)


def increment(lock, amount):
    keys = [f"{hash_tag(lock.name)}:counter"]
    value = int(guarded_eval(client, lock, "return redis.call('GET', KEYS[2])", keys) or 0)
    guarded_eval(client, lock, "return redis.call('SET', KEYS[2], ARGV[2])", keys, [value + amount])


for line in sys.stdin:
    resource, token, amount = line.split()
    try:
        increment(SimpleNamespace(name=resource, token=int(token)), int(amount))
        print("acknowledged", flush=True)
    except ResponseError as error:
        print("stale" if str(error).startswith("LK412") else repr(error), flush=True)
