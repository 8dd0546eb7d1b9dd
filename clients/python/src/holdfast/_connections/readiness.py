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

from .alarm import Alarm

WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_COOPERATIVE_SELECTS = {"gevent": "gevent.select", "eventlet": "eventlet.green.select"}
_EVENTLET_ALARM_INTERVAL = 0.1


def wait_until_readable(connected: socket.socket, timeout: float, alarm: Alarm | None = None) -> bool:
    """Returns False after the timeout, and may do so earlier if it has an alarm.

    A socket that has failed, or that its peer has closed, is readable.
    """
    if alarm is None or alarm.socket.fileno() < 0:
        return bool(_wait([connected], timeout, for_writing=False))
    # eventlet lets only one greenlet wait for a socket. The wakeups of greenlets do not compete for the GIL.
    if _thread_library() == "eventlet":
        return bool(_wait([connected], min(timeout, _EVENTLET_ALARM_INTERVAL), for_writing=False))
    return connected.fileno() in _wait([connected, alarm.socket], timeout, for_writing=False)


def wait_until_writable(connected: socket.socket, timeout: float) -> bool:
    """Returns False after the timeout. A socket is writable once its TCP handshake has succeeded or failed."""
    return bool(_wait([connected], timeout, for_writing=True))


def _wait(sockets: list[socket.socket], timeout: float, *, for_writing: bool) -> list[int]:
    """Returns the descriptors of the sockets that are ready."""
    timeout = max(0, timeout)
    module = _select_module()
    # `select` rejects descriptors above 1023, but Windows and eventlet have no `poll`.
    if not hasattr(module, "poll"):
        readers, writers = ([], sockets) if for_writing else (sockets, [])
        return [each.fileno() for ready in module.select(readers, writers, sockets, timeout) for each in ready]
    poller = module.poll()
    for each in sockets:
        poller.register(each, select.POLLOUT if for_writing else select.POLLIN)
    return [descriptor for descriptor, _ in poller.poll(timeout * 1000)]


def _select_module() -> ModuleType:
    """An application can patch threads but not `select`, whose waits would then block all greenlets."""
    library = _thread_library()
    return importlib.import_module(_COOPERATIVE_SELECTS[library]) if library in _COOPERATIVE_SELECTS else select


def _thread_library() -> str:
    return threading.get_ident.__module__.partition(".")[0]
