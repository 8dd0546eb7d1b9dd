"""What `schedule` and `partitions` share. The node decides what to run, and the client runs it and keeps the deadlines.

A worker is a request that gets no grant of its own, so closing the client, exiting and forking treat it like any other.
Its thread calls the node, and creates a request for each call of the work. The interface holds that request in a thread
or a task, as it holds any lock. No code of the application runs on the worker's thread, so none can delay its calls.
"""

import asyncio
import collections
import contextlib
import threading
from collections.abc import Callable, Iterator

from ._clock import now
from ._election import ErrorHandler
from ._errors import ClientClosed, HoldfastError, LockLost, logger
from ._request import Request
from ._transport import Json, Response, Transport

# The least time between two calls, however often the work starts and ends.
_CALL_INTERVAL_MIN = 0.05


class WorkRequest(Request):
    """The request for one call of the work."""

    delay = 0.0
    has_returned = False
    is_loss_reported = False

    def is_over(self) -> bool:
        """Whether the work has returned, and so has any thread that it left behind."""
        return self.has_returned and self.is_done()

    def was_stopped(self) -> bool:
        return self.is_closing or self._loss is not None

    def fail_unless_stopped(self, error: BaseException) -> None:
        """Turns an exit that the work chose itself into a failure.

        It would otherwise interrupt a run, which uses no attempt, and the scheduler would repeat it without a limit.
        """
        if not self.is_stopped():
            is_success = isinstance(error, SystemExit) and not error.code
            advice = (
                ": return from it instead, and call a Click command with standalone_mode=False" if is_success else ""
            )
            raise RuntimeError(f"the work ended with {error!r}{advice}") from error


class Worker(Request):
    # The interface sets these. `launch` must not block, and must lead to one call of `end_work`.
    launch: Callable[[WorkRequest], object]
    on_error: ErrorHandler | None = None
    # The thread or task that passes `errors` to `on_error`.
    reporter: object = None

    def __init__(self, transport: Transport, name: str, fields: Json, *, timeout: float) -> None:
        super().__init__(transport, name, fields, wait=0, timeout=timeout)
        self.errors: collections.deque[Exception] = collections.deque()
        self._has_responded = self._has_reported = False
        self._warnings: list[str] = []
        self._woken = threading.Event()
        # It protects changes of the list, and is taken before the mutex of any request.
        self._mutex = threading.RLock()
        self._requests: list[WorkRequest] = []

    # The caller's side.

    def is_decided(self) -> bool:
        return self._has_responded or self._has_reported or self.is_done()

    def is_done(self) -> bool:
        return self.is_inherited() or (super().is_done() and not self.errors)

    def has_news(self) -> bool:
        return bool(self.errors) or self.is_done()

    def depends_on(self, caller: object) -> bool:
        return caller is self.reporter or any(each.holder is caller and not each.is_over() for each in self._requests)

    def stop(self) -> None:
        self.close()

    def close(self) -> None:
        super().close()
        for request in self._requests:
            request.close()
        self._wake()

    def raise_failure(self) -> None:
        if self._failure is not None:
            raise self._failure

    @contextlib.contextmanager
    def next_error(self) -> Iterator[Exception]:
        """Provides the oldest error. The worker is not done until its handler has returned."""
        try:
            yield self.errors[0]
        except Exception:
            logger.exception("the error handler of %r failed", self.name)
        finally:
            self.errors.popleft()
            self._notify()

    def drop_handler(self) -> None:
        """Logs all further errors, because the reporter has ended."""
        with self._changed:
            self.on_error = self.reporter = None
            while self.errors:
                self._report_error(self.errors.popleft())

    def end_work(self, request: WorkRequest, error: BaseException | None) -> None:
        is_stop = request.was_stopped() and isinstance(error, LockLost | ClientClosed | asyncio.CancelledError)
        if error is not None and not is_stop and not self._is_expected(request, error):
            failure = error if isinstance(error, Exception) else RuntimeError(f"the work ended with {error!r}")
            self._report_error(failure, request)
        with self._mutex:
            self._after_work(request, error)
            request.has_returned = True
        self._on_change(request)

    # What a subclass provides.

    def _attend(self) -> None:
        """Calls the node and follows its responses, until the worker is stopped and its work has given up its locks."""
        raise NotImplementedError

    def _is_expected(self, request: WorkRequest, error: BaseException) -> bool:
        return False

    def _after_work(self, request: WorkRequest, error: BaseException | None) -> None:
        raise NotImplementedError

    def _on_change(self, request: WorkRequest) -> None:
        """Called on any thread, possibly under the request's mutex."""
        if request._loss is not None and not request.is_loss_reported:
            request.is_loss_reported = True
            self._report_error(request._loss, request)

    # The thread's side.

    def _serve(self, delay: float) -> None:
        try:
            self._attend()
        except Exception as error:
            self._failure = error
            # The call that started the worker raises an early failure. A later one may have no caller that waits.
            if self.is_decided():
                self._report_error(error)
            self.close()
        finally:
            until = now() + self._timeout
            for request in self._requests:
                if not request.wait_for(request.is_over, until - now()) and not request.has_returned:
                    logger.warning("the work under %r has lost its lock, and still has not returned", request.name)
            self._is_running = False
            self._notify()

    def _start_work(self, request: WorkRequest) -> None:
        with self._mutex:
            self._requests = [*(each for each in self._requests if not each.is_over()), request]
            request._listeners.add(lambda: self._on_change(request))
            if self.is_finished():
                request.close()
            try:
                self.launch(request)
            except RuntimeError:
                # The event loop has been closed.
                request.has_returned = True
                raise

    def _record_response(self, response: Response) -> None:
        for warning in response.body["warnings"]:
            if warning not in self._warnings:
                logger.warning("the worker for %r has a warning: %s", self.name, warning)
        self._warnings = response.body["warnings"]
        if not self._has_responded:
            self._has_responded = True
            self._notify()

    def _survive(self, error: HoldfastError, *, is_repeated: bool = False) -> None:
        """Reports a failed call, or raises its error if no retry can succeed."""
        if error.code == "invalid_request" or (error.code in ("not_found", "too_large") and not self._has_responded):
            raise error
        if not is_repeated and not isinstance(error, ClientClosed):
            self._report_error(error)

    def _report_error(self, error: Exception, request: Request | None = None) -> None:
        with self._changed:
            self._has_reported = True
            if self.on_error is not None:
                self.errors.append(error)
            else:
                trace = None if isinstance(error, HoldfastError) else error
                logger.error("the worker for %r failed: %s", (request or self).name, error, exc_info=trace)
            self._notify()

    def _wake(self) -> None:
        self._woken.set()

    def _sleep(self, duration: float) -> None:
        """Sleeps until the next call is due, or until there is something to tell the node."""
        least = min(duration, _CALL_INTERVAL_MIN)
        self.retrying.sleep(least)
        self._woken.wait(duration - least)
        self._woken.clear()
