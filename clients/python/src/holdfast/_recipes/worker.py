"""What `schedule` and `partitions` share. The node decides what to run, and the client runs it and keeps the deadlines.

A worker's thread calls the node, and creates a claim for each call of the work. The interface holds that claim in a
thread or a task, as it holds any lock. No code of the application runs on the worker's thread, so none can delay it.
"""

import asyncio
import collections
import contextlib
import threading
from abc import abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar

from .._base.clock import now
from .._base.json_object import Json
from .._calls.request import Response
from .._calls.transport import Transport
from .._errors import ClientClosed, HoldfastError, LockLost, NameMismatch, logger, printable
from .._leases.activity import Activity
from .._leases.claim import Claim
from .._leases.outcomes import is_clean_exit, is_interruption
from .._leases.states import WorkerState, transition
from .._settings.names import lock_path
from .supervisor import ErrorHandler

# The least time between two calls, however often the work starts and ends.
_CALL_INTERVAL_MIN = 0.05


class WorkClaim(Claim):
    """The claim for one call of the work."""

    # Whether the interface has passed the claim to `end_work`.
    has_returned = False
    is_loss_reported = False

    def has_work_ended(self) -> bool:
        """Whether the work has returned, and so has any thread that it left behind."""
        return self.has_returned and self.is_cleaned_up()

    def is_failure(self, error: BaseException | None) -> bool:
        """Whether there is an error, other than the one with which the work follows a request to stop."""
        is_stop = self.was_interrupted() and isinstance(error, LockLost | ClientClosed | asyncio.CancelledError)
        return error is not None and not is_stop

    def work_error(self) -> BaseException | None:
        """An exit that the work chose itself is a failure, as in `fail_unless_stopped`."""
        error = super().work_error()
        is_own_exit = error is not None and is_interruption(error) and not self.must_stop()
        return RuntimeError(f"the work ended with {error!r}") if is_own_exit else error

    def fail_unless_stopped(self, error: BaseException) -> None:
        """Turns an exit that the work chose itself into a failure.

        It would otherwise interrupt a run, which uses no attempt, and the scheduler would repeat it without a limit.
        """
        if self.must_stop():
            return
        message = f"the work ended with {error!r}"
        if is_clean_exit(error):
            message += ": return from it instead, and call a Click command with standalone_mode=False"
        raise RuntimeError(message) from error


# The claim whose work the current code is part of. The tasks that the work starts inherit it.
current_work: ContextVar[WorkClaim | None] = ContextVar("holdfast_work", default=None)


class Worker[ClaimT: WorkClaim](Activity):
    is_continuous = True

    # The interface sets these. `launch` must not block, and must lead to one call of `end_work`.
    launch: Callable[[ClaimT], object]
    on_error: ErrorHandler | None = None
    # The thread or task that passes `errors` to `on_error`.
    reporter: object = None
    # Whether the application waits for `has_start_result`. An asyncio worker often runs in a task that is not awaited.
    is_start_awaited = False
    # Whether the end of its `with` block has said which work it waits for.
    has_reported_wait = False

    def __init__(self, transport: Transport, name: str, fields: Json, *, timeout: float) -> None:
        super().__init__(transport, name, fields, timeout=timeout)
        # The name of a job or group follows the rules for that of a lock.
        self._quoted_name = lock_path(name).removeprefix("/v1/locks/")
        self.state = WorkerState.NEW
        # Each error with the claim that it concerns, if any.
        self.errors: collections.deque[tuple[Exception, Claim | None]] = collections.deque()
        self._has_responded = False
        self._has_reported = False
        self._warnings: list[str] = []
        self._woken = threading.Event()
        # It protects changes of the list, and is taken before the mutex of any claim.
        self._mutex = threading.RLock()
        # Other threads read it without the mutex, so it is only appended to or replaced. Some claims may have ended.
        self._claims: list[ClaimT] = []
        self._prune_at = 0

    # The caller's side.

    def activities(self) -> list[Activity]:
        """Returns the worker and the claims for its work."""
        return [self, *self._claims]

    def has_start_result(self) -> bool:
        """Whether a node has accepted the worker, or there has been an error."""
        return self._has_responded or self._has_reported or self.is_cleaned_up()

    def is_stopping(self) -> bool:
        """Whether the worker starts no more work."""
        return self.state not in (WorkerState.NEW, WorkerState.RUNNING)

    def is_cleaned_up(self) -> bool:
        return self.is_inherited() or (self.state is WorkerState.ENDED and not self.errors)

    def is_working(self) -> bool:
        return not self.is_inherited() and any(each.is_working() for each in self._claims)

    def has_news(self) -> bool:
        return bool(self.errors) or self.is_cleaned_up()

    def depends_on(self, caller: object) -> bool:
        if caller is self.reporter:
            return True
        return any(each.holder is caller and not each.has_work_ended() for each in self._claims)

    def stop(self) -> None:
        """Stops the worker as gently as its kind of work allows."""
        self.close()

    def has_drained(self) -> bool:
        """False while a stopped scheduler lets its run finish."""
        return True

    def close(self) -> None:
        if self.is_inherited():
            return
        self._stop_starting_work(WorkerState.STOPPING)
        for claim in self._claims:
            claim.close()
        self._wake()

    def raise_failure(self) -> None:
        if self.failure is not None:
            raise self.failure

    @contextlib.contextmanager
    def next_error(self) -> Iterator[Exception]:
        """Provides the oldest error. The worker is not done until its handler has returned."""
        error, claim = self.errors[0]
        try:
            yield error
        except Exception:
            logger.exception("the error handler of %r failed", self.name)
        finally:
            self.errors.popleft()
            if claim is not None:
                claim.free_abandoned_resources()
            self._notify()

    def drop_handler(self) -> None:
        """Logs all further errors, because the reporter has ended."""
        with self._state_mutex:
            self.on_error = self.reporter = None
            while self.errors:
                self._report_error(*self.errors.popleft())

    def end_work(self, claim: ClaimT, error: BaseException | None) -> None:
        if claim.is_failure(error) and not self._is_expected(claim, error):
            failure = error if isinstance(error, Exception) else RuntimeError(f"the work ended with {error!r}")
            self._report_error(failure, claim)
        with self._mutex:
            self._after_work(claim, error)
            claim.has_returned = True
        self._on_change(claim)
        claim.free_abandoned_resources()

    def _stop_starting_work(self, state: WorkerState) -> None:
        """Enters DRAINING or STOPPING, unless the worker is already beyond that state."""
        with self._state_mutex:
            if self.state is WorkerState.NEW:
                self._advance(WorkerState.ENDED)
            elif self.state in (WorkerState.RUNNING, WorkerState.DRAINING):
                self._advance(state)
        self.work_calls.cancel()

    def _advance(self, state: WorkerState) -> None:
        with self._state_mutex:
            self.state = transition(self.state, to=state)
            self._notify()

    # What a subclass provides.

    @abstractmethod
    def _attend(self) -> None:
        """Calls the node and follows its responses, until the worker is stopped and its work has given up its locks."""

    def _drain(self) -> None:
        """Waits for the work that the stopped worker leaves alone, and enters STOPPING."""
        self._stop_starting_work(WorkerState.STOPPING)

    def _is_expected(self, claim: ClaimT, error: BaseException | None) -> bool:
        """Whether the error is part of normal operation, and needs no report."""
        return False

    @abstractmethod
    def _after_work(self, claim: ClaimT, error: BaseException | None) -> None:
        """Prepares the next call of the work. It is called under the worker's mutex."""

    def _on_change(self, claim: ClaimT) -> None:
        """Called on any thread, possibly under the claim's mutex."""
        if claim.loss is not None and not claim.is_loss_reported:
            claim.is_loss_reported = True
            self._report_error(claim.loss, claim)

    # The thread's side.

    def _serve(self) -> None:
        with self._state_mutex:
            if self.is_stopping():
                return
            self._advance(WorkerState.RUNNING)
        try:
            self._attend()
        except Exception as error:
            self.failure = error
            # A caller that waits for the start gets the failure as an exception. Otherwise it could go unnoticed.
            if self.has_start_result() or not self.is_start_awaited:
                self._report_error(error)
            self.shut_down()
            self._drain()
        finally:
            until = now() + self.timeout
            for claim in self._claims:
                if not claim.wait_for(claim.has_work_ended, until - now()) and not claim.has_returned:
                    logger.warning("the work under %r has lost its lock, and still has not returned", claim.name)
            self._advance(WorkerState.ENDED)

    def _start_work(self, claim: ClaimT) -> None:
        with self._mutex:
            # Pruning for each claim would take quadratic time during the start of many partitions.
            if len(self._claims) >= self._prune_at:
                self._claims = [each for each in self._claims if not each.has_work_ended()]
                self._prune_at = 2 * len(self._claims)
            self._claims.append(claim)
            claim.add_listener(lambda: self._on_change(claim))
            if self.is_stopping():
                claim.close()
            try:
                self.launch(claim)
            except RuntimeError:
                # The event loop has been closed.
                claim.has_returned = True
                raise

    def _record_response(self, response: Response) -> None:
        for warning in response.body["warnings"]:
            if warning not in self._warnings:
                logger.warning("the worker for %r has a warning: %s", self.name, printable(warning))
        self._warnings = response.body["warnings"]
        if not self._has_responded:
            self._has_responded = True
            self._notify()

    def _survive(self, error: HoldfastError, *, is_repeated: bool = False) -> None:
        """Reports a failed call, or raises its error if no retry can succeed."""
        is_misconfigured = error.code in ("not_found", "too_large") or isinstance(error, NameMismatch)
        if error.code == "invalid_request" or (is_misconfigured and not self._has_responded):
            raise error
        if not is_repeated and not isinstance(error, ClientClosed):
            self._report_error(error)

    def _report_error(self, error: Exception, claim: Claim | None = None) -> None:
        with self._state_mutex:
            self._has_reported = True
            if self.on_error is not None:
                self.errors.append((error, claim))
            else:
                trace = None if isinstance(error, HoldfastError) else error
                logger.error("the worker for %r failed: %s", (claim or self).name, error, exc_info=trace)
            self._notify()

    def _wake(self) -> None:
        self._woken.set()

    def _sleep(self, duration: float) -> None:
        """Sleeps until the next call is due, or until there is something to tell the node."""
        least = min(duration, _CALL_INTERVAL_MIN)
        self.handover_calls.sleep(least)
        self._woken.wait(duration - least)
        self._woken.clear()


def close_all(activities: Iterable[Activity]) -> None:
    """Closes the workers first, so that they can tell which work they interrupt, and do not replace it."""
    for activity in sorted(activities, key=lambda each: not isinstance(each, Worker)):
        activity.close()
