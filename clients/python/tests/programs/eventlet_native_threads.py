"""Closes a client's threads during a call, in a process in which eventlet has patched everything but threads."""

import threading

import eventlet

from holdfast._thread_cache import ThreadCache

eventlet.monkey_patch(thread=False)

cache = ThreadCache()
cache.run(cache.close, name="call")
for thread in threading.enumerate():
    if thread.name == "call":
        thread.join()
print("ended")
