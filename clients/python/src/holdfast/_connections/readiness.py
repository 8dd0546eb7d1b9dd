"""Waits until a non-blocking socket can be used.

A socket's own timeout also counts the time that its thread waits for the GIL, and expires without a last look at the
socket. In a busy process, it would report a node as silent that has long responded.
"""

import importlib
import select
import socket
import ssl
import threading
from types import ModuleType

WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_COOPERATIVE_SELECTS = {"gevent": "gevent.select", "eventlet": "eventlet.green.select"}


def wait_until_readable(connected: socket.socket, timeout: float) -> bool:
    """Returns False after the timeout. A socket that has failed, or that its peer has closed, is readable."""
    return _wait(connected, timeout, for_writing=False)


def wait_until_writable(connected: socket.socket, timeout: float) -> bool:
    """Returns False after the timeout. A socket is writable once its TCP handshake has succeeded or failed."""
    return _wait(connected, timeout, for_writing=True)


def _wait(connected: socket.socket, timeout: float, *, for_writing: bool) -> bool:
    timeout = max(0, timeout)
    module = _select_module()
    # `select` rejects descriptors above 1023, but Windows and eventlet have no `poll`.
    if not hasattr(module, "poll"):
        readers, writers = ([], [connected]) if for_writing else ([connected], [])
        return any(module.select(readers, writers, [connected], timeout))
    poller = module.poll()
    poller.register(connected, select.POLLOUT if for_writing else select.POLLIN)
    return bool(poller.poll(timeout * 1000))


def _select_module() -> ModuleType:
    """An application can patch threads but not `select`, whose waits would then block all greenlets."""
    library = threading.get_ident.__module__.partition(".")[0]
    return importlib.import_module(_COOPERATIVE_SELECTS[library]) if library in _COOPERATIVE_SELECTS else select
