"""Waits until a non-blocking socket can be used.

A socket's own timeout also counts the time that its thread waits for the GIL, and expires without a last look at the
socket. In a busy process, it would report a node as silent that has long responded.
"""

import importlib
import select
import socket
import ssl

from ._thread_cache import are_threads_greenlets

WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


def wait_until_readable(connected: socket.socket, timeout: float) -> bool:
    """Returns False after the timeout. A socket that has failed, or that its peer has closed, is readable."""
    return _wait(connected, timeout, for_writing=False)


def wait_until_writable(connected: socket.socket, timeout: float) -> bool:
    """Returns False after the timeout. A socket is writable once its TCP handshake has succeeded or failed."""
    return _wait(connected, timeout, for_writing=True)


def _wait(connected: socket.socket, timeout: float, *, for_writing: bool) -> bool:
    timeout = max(0, timeout)
    # `select` rejects descriptors above 1023, but Windows and eventlet have no `poll`.
    if not hasattr(select, "poll"):
        readers, writers = ([], [connected]) if for_writing else ([connected], [])
        return any(select.select(readers, writers, [connected], timeout))
    # An application can tell gevent not to patch `select`, whose `poll` would then block all greenlets.
    is_cooperative = type(connected).__module__.startswith("gevent.") and are_threads_greenlets()
    poller = importlib.import_module("gevent.select").poll() if is_cooperative else select.poll()
    poller.register(connected, select.POLLOUT if for_writing else select.POLLIN)
    return bool(poller.poll(timeout * 1000))
