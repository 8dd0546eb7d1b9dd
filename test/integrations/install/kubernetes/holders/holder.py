"""Holds the lock that its argument names, with default settings, until it is lost."""

import sys

import holdfast

with holdfast.Client() as client:
    try:
        with client.lock(sys.argv[1]) as lock:
            print("held", flush=True)
            lock.lost.wait()
            lock.check()
    except holdfast.LockLost:
        print("lost", flush=True)
