"""Forks inside a session. The child prints its errors, and leaves all blocks. The parent then counts the holders."""

import os
import sys

import holdfast

name = sys.argv[1]
with holdfast.Client(ttl=600) as client, client.session() as session:
    lock = session.acquire(name)
    if os.fork() == 0:
        codes = []
        for call in lock.check, lambda: session.acquire(f"{name}/child"):
            try:
                call()
            except holdfast.LockLost as error:
                codes.append(error.code)
        print(*codes)
    else:
        os.wait()
        print(client.inspect(name).holder_count)
