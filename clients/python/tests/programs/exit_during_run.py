"""Exits on SIGTERM without closing its client. Its run continues until the exit has stopped the scheduler."""

import signal
import sys
import threading
import time

import holdfast

url, job = sys.argv[1:]
client = holdfast.Client(url, ttl=600, timeout=600)
is_scheduled = threading.Event()
holdfast._exit._GRACE = 600


def work(lock: holdfast.Lock) -> None:
    is_scheduled.wait()
    print("began")
    while not running._worker.is_stopping():
        time.sleep(0.01)
    with client.lock(f"{job}/other"):
        lock.check()


signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
running = client.schedule(job, "@yearly", work, catch_up=400 * 86_400)
is_scheduled.set()
running.wait(60)
