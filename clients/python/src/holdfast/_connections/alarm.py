"""Wakes all threads that wait for responses from one endpoint, and leaves their connections open.

The threads wait for a second socket beside their own. Looking at a flag instead would need frequent wakeups, and those
of hundreds of waiters would fill the GIL.
"""

import contextlib
import socket
import weakref


class Alarm:
    """It rings once, and then stays readable. Its sockets are closed when the last attempt has dropped it."""

    def __init__(self) -> None:
        self.is_ringing = False
        self.socket, self._writer = socket.socketpair()
        weakref.finalize(self, self.socket.close)
        weakref.finalize(self, self._writer.close)

    def ring(self) -> None:
        self.is_ringing = True
        # The interpreter may be exiting, and have closed the socket.
        with contextlib.suppress(OSError):
            self._writer.send(b"!")
