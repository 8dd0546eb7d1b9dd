"""The threads in which the blocking client calls the work of a schedule or of partitions.

Libraries keep resources such as database connections for each thread, and often free them only when garbage is
collected. So a job or partition keeps its thread from one call to the next. Such a resource can also break while it is
idle, and would then fail every later call. It can also hold the open transaction of a call that stopped halfway, which
the next call would commit. So a call that has raised or was interrupted is the last one in its thread. Work that
catches its errors never fails, so a thread is also replaced once it has reached a maximum age.
"""

import contextvars
import queue
import sys
import threading
from collections.abc import Callable
from typing import Any

from .._base.clock import now
from .._errors import logger
from .._leases.garbage import collector
from .worker import WorkClaim, Worker

# None tells the reader that the worker has ended.
type Inbox = queue.SimpleQueue[WorkClaim | None]

_THREAD_AGE_MAX = 30.0


class WorkThreads:
    def __init__(self, worker: Worker[Any], execute: Callable[[WorkClaim], None]) -> None:
        self._worker = worker
        self._execute = execute
        self._launched: Inbox = queue.SimpleQueue()
        # The idle threads by the name of their lock. A thread whose entry was removed for it gets exactly one message.
        self._idle: dict[str, Inbox] = {}
        self._mutex = threading.Lock()

    def start(self) -> None:
        self._worker.launch = self._launched.put
        self._worker.add_listener(self._end_with_worker)
        # Starting a thread waits for the GIL several times, which beside busy work would delay the worker's heartbeats.
        threading.Thread(target=self._dispatch, name=f"holdfast {self._worker.name}", daemon=True).start()

    def _end_with_worker(self) -> None:
        if self._worker.is_cleaned_up():
            self._launched.put(None)

    def _dispatch(self) -> None:
        while (claim := self._launched.get()) is not None:
            with self._mutex:
                inbox = self._idle.pop(claim.name, None)
            if inbox is not None:
                inbox.put(claim)
                continue
            try:
                threading.Thread(target=self._serve, args=(claim,), name=claim.name, daemon=True).start()
            except RuntimeError as error:
                self._worker.end_work(claim, error)
        with self._mutex:
            for inbox in self._idle.values():
                inbox.put(None)
            self._idle.clear()

    def _serve(self, claim: WorkClaim | None) -> None:
        retire_at = now() + _THREAD_AGE_MAX
        has_worked = False
        while claim is not None:
            # A context variable, such as a tenant or the precision of decimals, must not carry over to the next call.
            inbox = contextvars.copy_context().run(self._call, claim, retire_at)
            has_worked |= claim.is_taken
            claim = None if inbox is None else self._next_request(claim.name, inbox, retire_at)
        if has_worked and not self._worker.is_stopping() and not self._worker.is_inherited():
            collector.count_replaced_thread()

    def _call(self, claim: WorkClaim, retire_at: float) -> Inbox | None:
        """Executes a claim. Returns where its successor will arrive, or None if this thread must end."""
        try:
            self._execute(claim)
        except BaseException as error:
            return self._end_call(claim, error, retire_at)
        return self._end_call(claim, None, retire_at)

    def _end_call(self, claim: WorkClaim, error: BaseException | None, retire_at: float) -> Inbox | None:
        # The work has forked, and this is the child.
        if claim.is_inherited():
            return None
        if claim.is_taken:
            _close_django_connections()
        # The thread must be idle before `end_work`, which can launch the next call.
        inbox = None if claim.may_be_incomplete() else self._become_idle(claim.name, retire_at)
        self._worker.end_work(claim, error)
        return inbox

    def _become_idle(self, name: str, retire_at: float) -> Inbox | None:
        with self._mutex:
            # Another thread takes the place of one whose run hangs.
            if self._worker.is_stopping() or name in self._idle or now() >= retire_at:
                return None
            self._idle[name] = queue.SimpleQueue()
            return self._idle[name]

    def _next_request(self, name: str, inbox: Inbox, retire_at: float) -> WorkClaim | None:
        try:
            return inbox.get(timeout=max(0, retire_at - now()))
        except queue.Empty:
            with self._mutex:
                if self._idle.get(name) is inbox:
                    del self._idle[name]
                    return None
            return inbox.get()


def _close_django_connections() -> None:
    """Closes the connections of this thread. Django replaces a broken one only between two web requests."""
    # The application may not use Django, or may still be importing it.
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    try:
        if connections is not None and sys.modules["django.conf"].settings.configured:
            connections.close_all()
    except Exception:
        logger.exception("could not close the Django connections of thread %r", threading.current_thread().name)
