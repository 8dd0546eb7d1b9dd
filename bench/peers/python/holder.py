"""Takes many locks and keeps them. ../holder-burst.ts describes the argument and the output."""

import json
import os
import sys
import threading
import time

import holdfast


def report(line: str) -> None:
    # Unlike print, a single write cannot interleave with that of another thread.
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def hold(client: holdfast.Client, name: str, due_at: float) -> None:
    time.sleep(max(0, due_at - time.monotonic()))
    called_at = time.monotonic()
    lock = client.acquire(name)
    report(f"granted {(time.monotonic() - called_at) * 1000}")
    lock.lost.wait()
    report("lost")


def main() -> None:
    load = json.loads(sys.argv[1])
    client = holdfast.Client(ttl=load["ttlMs"] / 1000)
    began = time.monotonic()
    for position in range(load["locks"]):
        due_at = began + position * load["intervalMs"] / 1000
        threading.Thread(target=hold, args=(client, f"{load['prefix']}/{position}", due_at), daemon=True).start()
    sys.stdin.read()


if __name__ == "__main__":
    main()
