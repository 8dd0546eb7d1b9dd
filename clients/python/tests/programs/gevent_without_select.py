"""Waits for data that only another greenlet can send, although gevent has not patched `select`."""

import socket

import gevent
import gevent.monkey

from holdfast._readiness import wait_until_readable

gevent.monkey.patch_all(select=False, ssl=False)
near, far = socket.socketpair()
gevent.spawn(far.send, b"x")
print(wait_until_readable(near, 10))
