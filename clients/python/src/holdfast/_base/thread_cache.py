"""Reuses the threads that make a client's calls.

`Thread.start` blocks its caller, even an event loop, until the new thread has got the GIL. That limits the
throughput of a client that takes many short locks.
"""

import contextlib
import inspect
import os
import queue
import sys
import threading
from collections.abc import Callable, Iterator

from .._errors import logger

# Only a busy client profits, and a program should not find idle threads when it forks or looks for leaks.
_IDLE_LIMIT = 0.1

# None tells the thread to end.
type Inbox = queue.SimpleQueue[Callable[[], None] | None]

_has_warned_of_gevent = False


class ThreadCache:
    """It has no mutex, because a signal handler may use the client while the same thread is inside `run`."""

    def __init__(self) -> None:
        # Removing an entry is atomic. A thread whose entry was removed for it gets exactly one message.
        self._idle: dict[threading.Thread, Inbox] = {}
        self._is_closed = False

    def run(self, function: Callable[[], None], *, name: str) -> None:
        """Calls the function in a daemon thread. Raises RuntimeError if none is idle, and none can be started."""
        try:
            thread, inbox = self._idle.popitem()
        except KeyError:
            _warn_of_leak_under_gevent()
            inbox = queue.SimpleQueue()
            inbox.put(function)
            threading.Thread(target=self._serve, args=(inbox,), name=name, daemon=True).start()
        else:
            thread.name = name
            inbox.put(function)

    def close(self) -> None:
        """Ends the idle threads, and lets the others end when their functions have returned."""
        self._is_closed = True
        for thread in self._idle.copy():
            inbox = self._idle.pop(thread, None)
            if inbox is not None:
                inbox.put(None)

    def _serve(self, inbox: Inbox) -> None:
        with staying_after_fork():
            function = inbox.get()
            while function is not None:
                function()
                # An idle thread must not keep a claim alive.
                del function
                function = self._next_function(inbox)

    def _next_function(self, inbox: Inbox) -> Callable[[], None] | None:
        # A greenlet runs only while its native thread yields to it, so a caller in another one could wait forever.
        if are_threads_greenlets():
            return None
        thread = threading.current_thread()
        self._idle[thread] = inbox
        try:
            return inbox.get(timeout=0 if self._is_closed else _IDLE_LIMIT)
        except queue.Empty:
            was_claimed = self._idle.pop(thread, None) is None
            return inbox.get() if was_claimed else None


def are_threads_greenlets() -> bool:
    """Whether a library such as gevent has patched `threading`."""
    return not inspect.isbuiltin(threading.get_ident)


@contextlib.contextmanager
def staying_after_fork() -> Iterator[None]:
    """Keeps a greenlet that has survived a fork from ending. `threading` has forgotten it, and would print an error."""
    pid = os.getpid()
    yield
    if os.getpid() != pid and are_threads_greenlets():
        threading.Event().wait()


def _warn_of_leak_under_gevent() -> None:
    """Each native thread that uses a patched queue or lookup gets an event loop, which gevent never closes."""
    global _has_warned_of_gevent
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or _has_warned_of_gevent or are_threads_greenlets():
        return
    if monkey.is_module_patched("queue") or monkey.is_module_patched("socket"):
        _has_warned_of_gevent = True
        logger.warning(
            "gevent has patched this process but not its threads, so the client's threads leak file descriptors; "
            "call gevent.monkey.patch_all() without thread=False at the start of the program"
        )
