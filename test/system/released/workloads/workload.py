"""The workload of all-clients.release.test.ts in Python."""

import sys
import time
from pathlib import Path

import holdfast

name = sys.argv[1]
ttl = int(sys.argv[2])


def record(event: str, token: int) -> None:
    with Path("ledger").open("a") as ledger:
        ledger.write(f"{name} {event} {token}\n")


with holdfast.Client(ttl=ttl) as client, client.lock(name) as own:
    while not Path("stop").exists():
        with client.lock("turn") as turn:
            record("enters", turn.token)
            time.sleep(0.1)
            record("leaves", turn.token)
    own.check()
