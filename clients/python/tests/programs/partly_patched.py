"""Waits for data that only another greenlet can send. The arguments are a library, and the modules that it omits."""

import socket
import sys
import threading

from holdfast._connections.readiness import wait_until_readable

library, *omitted = sys.argv[1:]
if library == "gevent":
    from gevent.monkey import patch_all as patch
else:
    from eventlet import monkey_patch as patch
patch(**dict.fromkeys(omitted, False))

near, far = socket.socketpair()
with near, far:
    threading.Timer(0.01, far.send, [b"x"]).start()
    print(wait_until_readable(near, 10))
