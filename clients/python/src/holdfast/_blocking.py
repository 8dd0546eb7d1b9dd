"""The blocking interface. Its methods wait in the calling thread, and a lost lock sets an event."""

import asyncio
import contextlib
import contextvars
import inspect
import itertools
import math
import threading
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from datetime import date
from typing import Any, Never, Self, Unpack

from ._base.clock import Duration
from ._base.json_object import Json
from ._base.thread_cache import staying_after_fork
from ._blocks import NEEDS_ASYNC_CLIENT, Block, LockBlock, completed
from ._closing import Closing, SessionClosing, Wait, WorkerClosing, block_on
from ._core import BaseClient, BaseLock, BaseLocker, BaseSession, BaseView, OnceResult, done_elsewhere
from ._errors import ClientClosed, HoldfastError
from ._leases.claim import Claim, QueueHandler, logging_handler_failure
from ._leases.failure import is_failure
from ._leases.session import SessionClaim
from ._leases.states import ClientState
from ._recipes.election import Campaign
from ._recipes.inspection import LockInfo, LockSummary, lock_pages, read_lock, read_request
from ._recipes.observer import Leader, leader_in, leaders
from ._recipes.reopening import Reopener, ReopeningSession
from ._recipes.supervisor import ErrorHandler
from ._recipes.view import Mirror
from ._recipes.view_changes import ViewChange
from ._recipes.watch import WatchEvent
from ._recipes.work_threads import WorkThreads
from ._recipes.worker import WorkClaim, Worker, current_work
from ._settings.options import (
    HoldOptions,
    LockOptions,
    PartitionOptions,
    RunInSessionOptions,
    RunOptions,
    ScheduleOptions,
    SessionOptions,
    check_work,
    election_fields,
    lock_fields,
    lock_names,
    reopening_fields,
    run_fields,
    wait_seconds,
)


class LostEvent:
    """The reading side of a `threading.Event`. It reads the clock, so it is accurate immediately after a pause."""

    def __init__(self, claim: Claim) -> None:
        self._claim = claim

    def __bool__(self) -> bool:
        return self.is_set()

    def is_set(self) -> bool:
        return self._claim.must_stop()

    def wait(self, timeout: Duration | None = None) -> bool:
        """Returns True as soon as the event is set, or False after the timeout."""
        return self._claim.wait_for(self.is_set, wait_seconds(timeout))


class Lock(BaseLock):
    """A held lock. Any thread may use it."""

    @property
    def lost(self) -> LostEvent:
        """An event that is set when the work must stop: the lock is lost, revoked or released, or the client closes."""
        return LostEvent(self._claim)

    def proclaim(self, value: object) -> None:
        """Replaces the value that `leader` and `observe` report for this holder."""
        self._publish(self._change_value(value), [self.name], self._client._cancellation())

    def set_metadata(self, metadata: Mapping[str, Any]) -> None:
        """Replaces the metadata that other clients see. A leader keeps its value, unless `metadata` has a `value`.

        It also works after the work was told to stop, for as long as the lock is held. Then it raises LockLost.
        """
        self._publish(self._change_metadata(metadata), self.tokens, self._claim.new_cancellation())

    def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before, and Unavailable if no node confirms the release.

        Call `mark_done` before releasing a run. Otherwise the cluster gives the run up, and this raises RuntimeError.
        While an exception of the run's work is being handled, the release fails the attempt instead.
        """
        try:
            if (work_error := self._claim.work_error()) is not None:
                # That exception fails the attempt, and no error of the release may replace it.
                _finish(self._claim, work_error)
                return
            self._claim.withhold_outcome()
            _finish(self._claim, None)
        except BaseException as error:
            self._claim.ensure_finished(error)
            raise
        self._claim.conclude(must_confirm=True)


class Running:
    """A schedule or a partition worker that runs in the background. Leaving its `with` block stops it."""

    def __init__(self, worker: Worker[Any]) -> None:
        self._worker = worker

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None = None, *_: object) -> None:
        if is_failure(error, is_closing=self._worker.is_stopping()):
            closing = WorkerClosing(self._worker, caller=threading.current_thread(), error=error)
            self._wait_for_handover(closing.hand_over())
            return
        # An exception such as Ctrl-C is a shutdown, which says why it has to wait.
        if kind is not None:
            self._worker.shut_down()
        self.stop()

    def stop(self) -> None:
        """Lets a run in progress finish, or asks the work of all partitions to stop, and waits for the handover."""
        self._worker.stop()
        if not self._worker.depends_on(threading.current_thread()):
            self._wait_for_handover([Wait(self._worker, self._worker.is_cleaned_up, math.inf)])

    def wait(self, timeout: Duration | None = None) -> bool:
        """Returns True once it has stopped, or False after the timeout. Raises the error that ended it, if any."""
        if has_ended := self._worker.wait_for(self._worker.is_cleaned_up, wait_seconds(timeout)):
            self._worker.raise_failure()
        return has_ended

    def _wait_for_handover(self, waits: Iterable[Wait]) -> None:
        try:
            block_on(waits)
        except BaseException:
            if not self._worker.has_drained():
                self._worker.close()
            raise


class HolderView(BaseView):
    """The holders of a lock or a prefix, kept up to date in the background. Leaving its `with` block closes it."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the view, which keeps its last state. It does not wait for a running call of the listener."""
        self._mirror.close()

    def wait(self, timeout: Duration | None = None) -> bool:
        """Returns True once the view has ended, or False after the timeout. Raises the error that ended it, if any."""
        has_ended = self._mirror.wait_for(self._mirror.has_ended, wait_seconds(timeout))
        self._raise_error()
        return has_ended


class _Locker[Ttl: Duration](BaseLocker):
    """The methods that a client and a session share."""

    def lock(
        self,
        name: str,
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[LockOptions[Ttl]],
    ) -> LockBlock[Lock]:
        """Acquires the lock, renews it in the background, and releases it when the block ends.

        Raises LockBusy if the lock is not free within `wait`; None waits indefinitely. Raises LockLost at the end of
        the block if the lock was lost meanwhile, even if the work completed. As a decorator, it holds the lock during
        each call of the function.
        """
        return LockBlock(lambda: self._hold(self._claim(name, lock_fields(options), wait, on_queued)))

    def try_lock(self, name: str, **options: Unpack[LockOptions[Ttl]]) -> LockBlock[Lock]:
        """Like `lock`, but does not wait. If the lock is busy, it raises LockBusy, and the block does not run."""
        return self.lock(name, wait=0, **options)

    def acquire(
        self,
        name: str,
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[LockOptions[Ttl]],
    ) -> Lock:
        """Acquires the lock, and renews it until you call its `release`. Closing the client does not release it."""
        return self._acquire(self._claim(name, lock_fields(options), wait, on_queued))

    def lock_all(
        self,
        names: Iterable[str],
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[HoldOptions[Ttl]],
    ) -> LockBlock[Lock]:
        """Like `lock`, for up to 64 exclusive locks that are acquired atomically. The loss of one stops the work."""
        listed = lock_names(names)
        return LockBlock(lambda: self._hold(self._multi_claim(listed, options, wait, on_queued)))

    def acquire_all(
        self,
        names: Iterable[str],
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[HoldOptions[Ttl]],
    ) -> Lock:
        """Like `acquire`, for up to 64 exclusive locks that are acquired atomically, and released together."""
        return self._acquire(self._multi_claim(names, options, wait, on_queued))

    def lead(
        self,
        name: str,
        work: Callable[[Lock], object],
        *,
        value: object = None,
        on_error: ErrorHandler | None = None,
        retry_denied: bool = False,
        on_queued: QueueHandler | None = None,
        **options: Unpack[HoldOptions[Ttl]],
    ) -> None:
        """Campaigns in an election, and calls `work` whenever this client becomes the leader.

        After a lost leadership it campaigns again. So it does if the work raises, after passing the exception to
        `on_error` or logging it. It returns when the work returns while leading, or when the client is closed.
        It raises AccessDenied unless `retry_denied` is true. Set that if a valid key may still reach the key file.
        """
        _check_blocking(work, on_error)
        fields = election_fields(value, options)
        campaign = Campaign(on_error, retry_denied=retry_denied)
        while True:
            claim = self._campaign_claim(name, fields, on_queued, delay=campaign.delay)
            try:
                with self._block(claim) as lock:
                    completed(work(lock))
                return
            except Exception as error:
                if not campaign.continues_after(claim, error):
                    return
            finally:
                claim.free_abandoned_resources()

    def _acquire(self, claim: Claim) -> Lock:
        try:
            try:
                self._client._process.start(claim)
                _take(claim)
                return Lock(self._client, claim)
            except BaseException as error:
                _finish(claim, error)
                raise
        except BaseException as error:
            claim.ensure_finished(error)
            raise

    def _block(self, claim: Claim) -> Block[Lock]:
        return Block(lambda: self._hold(claim))

    def _hold(self, claim: Claim) -> Generator[Lock]:
        return self._hold_as(claim, lambda: Lock(self._client, claim))

    def _hold_as[T](self, claim: Claim, create_handle: Callable[[], T]) -> Generator[T]:
        try:
            try:
                self._client._start_block(claim, holder=threading.current_thread())
                _take(claim)
                yield create_handle()
            except BaseException as error:
                _finish(claim, error)
                raise
            _finish(claim, None)
        except BaseException as error:
            claim.ensure_finished(error)
            raise
        claim.conclude(must_confirm=False)


class Session(_Locker[Never], BaseSession[Lock]):
    """One lease for many locks, which end together. Threads can share it."""

    @property
    def lost(self) -> LostEvent:
        """An event that is set when the work under all its locks must stop: it is lost, revoked or closing."""
        return LostEvent(self._session)

    def close(self, timeout: Duration | None = None) -> list[str]:
        """Ends its waits, asks its work to stop, waits until it has, and then releases all its locks.

        That includes the locks from `acquire`. If work outlasts `timeout`, the session is left to expire instead.
        The result, and a call inside its own work, are as for `Client.close`.
        """
        block_on(self._closing(timeout, caller=threading.current_thread()).hand_over())
        return self._session.held_locks()

    def wait_closed(self, timeout: Duration | None = None) -> bool:
        """Like `Client.wait_closed`. Closing the client closes the session too."""
        return _wait_for(self._wait_closed(timeout, caller=threading.current_thread()))


class Client(_Locker[Duration], BaseClient):
    """A client of a Holdfast cluster. Threads can share it, and a child process can keep using it after a fork."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object = None, error: BaseException | None = None, *_: object) -> None:
        _close(self._closing(None, caller=threading.current_thread(), error=error))

    def session(self, **options: Unpack[SessionOptions]) -> Block[Session]:
        """Opens a session for the block, and closes it afterwards. Raises LockLost at the end if it was lost."""
        return Block(lambda: self._hold_session(self._session_claim(options)))

    def open_session(self, **options: Unpack[SessionOptions]) -> Session:
        """Opens a session, and renews it until you call its `close`."""
        return self._open_session(self._session_claim(options))

    def run_in_session(
        self,
        work: Callable[[Session], object],
        *,
        on_error: ErrorHandler | None = None,
        retry_denied: bool = False,
        **options: Unpack[RunInSessionOptions],
    ) -> None:
        """Calls `work` in a session, and again in a new session after each loss. It outlasts any outage.

        With `member`, the work runs only while it holds that lock, as `session.member`. The work must stop when
        `session.lost` is set, and starts again only after it and all blocks in its session have ended.

        It returns when the work returns in a live session, or when the session or the client is closed. Other
        exceptions of the work, `on_error` and `retry_denied` are as for `lead`.
        """
        _check_blocking(work, on_error, argument="session")
        session_fields, member_fields = reopening_fields(options)
        reopener = Reopener(on_error, retry_denied=retry_denied)

        def continues_after_work(claim: ReopeningSession) -> bool:
            try:
                self._work_in_session(claim, work, options.get("member"), member_fields)
            except Exception as error:
                return reopener.continues_after(claim, error)
            finally:
                claim.free_abandoned_resources()
            return reopener.continues_after(claim, None)

        while True:
            claim = self._reopening_session(session_fields, delay=reopener.delay)
            try:
                if not continues_after_work(claim):
                    break
                claim.wait_for(claim.is_replaceable)
            except BaseException as error:
                _close_session(claim, error)
                raise
        _close_session(claim, None)

    def current_lock(self) -> Lock:
        """Returns the lock of the innermost running function that is decorated with this client's `lock`."""
        return self._current_lock(Lock)

    def once[T](
        self,
        job: str,
        run: str | date,
        work: Callable[[Lock], T],
        *,
        wait: Duration | None = None,
        on_queued: QueueHandler | None = None,
        **options: Unpack[RunOptions],
    ) -> OnceResult[T]:
        """Executes one run of a job, or waits as a standby until another client has completed it.

        A call makes at most one attempt. If the work raises or loses the lock, the call raises, and a standby or a
        later call makes the next attempt. Work that continues after losing the lock can overlap with that attempt.
        Raises AttemptsExhausted if the run was given up.
        """
        _check_blocking(work)
        claim = self._claim(job, run_fields(run, options), wait, on_queued)
        try:
            with self._block(claim) as lock:
                return OnceResult(ran=True, result=completed(work(lock)), owner=claim.fields["owner"])
        except HoldfastError as error:
            return done_elsewhere(claim, error)
        finally:
            claim.free_abandoned_resources()

    def schedule(
        self,
        job: str,
        cron: str,
        work: Callable[[Lock], object],
        *,
        on_error: ErrorHandler | None = None,
        **options: Unpack[ScheduleOptions],
    ) -> Running:
        """Executes each run of a cron schedule on one of the clients that make this call, in a thread.

        All schedules of a name share its runs, so a second one in this client raises ValueError.

        By default, a run gets three attempts by all clients together, 15 and 30 seconds apart, so an outage of a minute
        can cost the run. With `max_attempts=8`, the attempts span 32 minutes. They end when the next run is due. Work
        that continues after losing the lock can overlap with later attempts and runs.

        Failures and missed runs are passed to `on_error`, or logged. It returns when a node has accepted the schedule,
        or the first error has been reported.
        """
        return self._run_worker(self._scheduler(job, cron, options), work, on_error)

    def partitions(
        self,
        group: str,
        partitions: int | Iterable[str],
        work: Callable[[Lock], object],
        *,
        on_error: ErrorHandler | None = None,
        **options: Unpack[PartitionOptions],
    ) -> Running:
        """Shares the partitions of a group among its workers, and calls `work` in a thread for each one of this worker.

        The work should run until `lock.lost` is set, and is restarted if it ends earlier. Failures are passed to
        `on_error`, or logged. It returns when a node has accepted the worker, or the first error has been reported.
        """
        return self._run_worker(self._partition_worker(group, partitions, options), work, on_error)

    def is_reachable(self) -> bool:
        """Returns whether a node is ready to serve calls. It asks for at most three seconds, and raises nothing."""
        return self._process.transport.is_reachable(self._cancellation())

    def inspect(self, name: str) -> LockInfo:
        """Returns all holders and waiters of a lock."""
        return read_lock(name, self._reader(self._cancellation()))

    def list_locks(self, prefix: str = "") -> Iterator[LockSummary]:
        """Yields the locks with this prefix that are held or waited for, in the order of their names."""
        return itertools.chain.from_iterable(lock_pages(prefix, self._reader(self._cancellation())))

    def leader(self, name: str) -> Leader | None:
        """Returns the current leader of an election, or None if it has none."""
        return leader_in(self._call(read_request(name), self._cancellation()))

    def observe(self, name: str) -> Generator[Leader | None]:
        """Yields the current leader and then each change. It outlasts outages, and ends when the client is closed."""
        return leaders(self._process.transport, name, self._cancellation())

    def watch(
        self, name: str | None = None, *, prefix: str | None = None, after: str | None = None, state: bool = True
    ) -> Generator[WatchEvent]:
        """Yields the events of one lock, or of all locks with a prefix, in order.

        It begins with `reset`, the current state unless `state` is false, and `synced`. With the `id` of an event as
        `after`, it begins after that event instead. It outlasts outages, and yields another `reset` if it has missed
        events. It ends when the client is closed, and raises if the cluster rejects it, for example with AccessDenied.
        """
        return self._watch(name, prefix, after=after, state=state).events()

    def view(
        self,
        name: str | None = None,
        *,
        prefix: str | None = None,
        on_change: Callable[[ViewChange, HolderView], object] | None = None,
        timeout: Duration | None = None,
    ) -> HolderView:
        """Returns a live view of the holders of one lock, or of all locks with a prefix, once it has their state.

        It waits through an outage, or raises Unavailable after `timeout`. `on_change` runs in a thread of its own, and
        first receives `added` for each holder and then `synced`, possibly before this call has returned.
        """
        if inspect.iscoroutinefunction(on_change):
            raise TypeError("on_change is an async function, which needs holdfast.AsyncClient")
        limit = wait_seconds(timeout, option="timeout")
        mirror = self._mirror(name, prefix, on_change)
        view = HolderView(mirror)
        try:
            mirror.start()
            if on_change is not None:
                _start_listener(mirror, lambda change: on_change(change, view))
            mirror.wait_for(mirror.has_start_result, limit)
            mirror.check_started()
        except BaseException:
            mirror.close()
            raise
        return view

    def close(self, timeout: Duration | None = None) -> list[str]:
        """Lets scheduled runs finish, ends all waits, asks all other work to stop, and waits until it has.

        The locks are renewed until their work ends, however long that takes. `timeout` limits the drain of schedules
        that have no `drain`, and then the wait for the work, whose locks are left to expire.

        It never releases a lock from `acquire`. It waits for that release for `timeout`, or else for the client's
        timeout, and then leaves the lock to expire.

        A call on the work's own thread returns at once, and one that has inherited the work's context waits for at most
        15 seconds. The client then finishes closing in the background, which `wait_closed` waits for.

        Returns the names of the locks that may still be held.
        """
        _close(self._closing(timeout, caller=threading.current_thread()))
        return self._process.held_locks()

    def wait_closed(self, timeout: Duration | None = None) -> bool:
        """Returns True once closing has ended, or False after the timeout. It does not close the client.

        Without a timeout, it raises RuntimeError on the thread of work, which would wait for itself.
        """
        return _wait_for(self._wait_closed(timeout, caller=threading.current_thread()))

    def _open_session(self, claim: SessionClaim) -> Session:
        try:
            self._process.start(claim)
            _take(claim)
            return Session(self, claim)
        except BaseException:
            claim.close()
            raise

    def _hold_session(self, claim: SessionClaim) -> Generator[Session]:
        try:
            session = self._open_session(claim)
            try:
                yield session
            except BaseException as error:
                _close_session(claim, error)
                raise
            session.close()
        except BaseException:
            # A signal handler may have raised before closing had begun.
            claim.close_with_locks()
            raise
        session._raise_loss()

    def _work_in_session(
        self, claim: ReopeningSession, work: Callable[[Session], object], member: str | None, member_fields: Json
    ) -> None:
        self._process.start(claim)
        _take(claim)
        session = Session(self, claim)
        if member is not None:
            session._member = self._acquire(claim.new_membership(member, member_fields))
        with Block(lambda: self._hold_as(claim.new_work(), lambda: None)):
            completed(work(session))

    def _run_worker(
        self, worker: Worker[Any], work: Callable[[Lock], object], on_error: ErrorHandler | None
    ) -> Running:
        _check_blocking(work, on_error)
        worker.on_error = on_error
        worker.is_start_awaited = True
        try:
            WorkThreads(worker, lambda claim: self._hold_and_work(claim, work)).start()
            self._process.start(worker)
            if on_error is not None:
                reporter = threading.Thread(target=_report_until_end, args=(worker, on_error), daemon=True)
                worker.reporter = reporter
                reporter.start()
            worker.wait_for(worker.has_start_result)
            worker.raise_failure()
        except BaseException:
            worker.shut_down()
            raise
        return Running(worker)

    def _hold_and_work(self, claim: WorkClaim, work: Callable[[Lock], object]) -> None:
        current_work.set(claim)
        with self._block(claim) as lock:
            try:
                completed(work(lock))
            except (SystemExit, KeyboardInterrupt, asyncio.CancelledError, ClientClosed) as error:
                # Signal handlers run in the main thread, so only closing this client is a shutdown.
                if self._process.state is ClientState.OPEN:
                    claim.fail_unless_stopped(error)
                raise


def _close(closing: Closing) -> None:
    if closing.may_block_work():
        block_on(closing.close_in_background())
        return
    try:
        try:
            block_on(closing.drain())
        except BaseException:
            block_on(closing.end_drain())
            raise
        block_on(closing.hand_over())
    finally:
        closing.finish_in_background()


def _close_session(claim: SessionClaim, error: BaseException | None) -> None:
    block_on(SessionClosing(claim, caller=threading.current_thread(), limit=math.inf, error=error).hand_over())


def _wait_for(wait: Wait) -> bool:
    return wait.subject.wait_for(wait.is_over, wait.timeout)


def _check_blocking(work: object, on_error: ErrorHandler | None = None, *, argument: str = "lock") -> None:
    check_work(work, argument=argument)
    if inspect.iscoroutinefunction(work):
        raise TypeError(NEEDS_ASYNC_CLIENT)
    if inspect.iscoroutinefunction(on_error):
        raise TypeError("on_error is an async function, which needs holdfast.AsyncClient")


def _report_until_end(worker: Worker[Any], on_error: ErrorHandler) -> None:
    try:
        while True:
            worker.wait_for(worker.has_news)
            if not worker.errors:
                return
            with worker.next_error() as error:
                on_error(error)
            # Its traceback would keep the local variables of the work alive until the next error.
            del error
    finally:
        worker.drop_handler()


def _start_listener(mirror: Mirror, listener: Callable[[ViewChange], object]) -> None:
    def report(change: ViewChange) -> None:
        try:
            listener(change)
        except SystemExit as error:
            raise RuntimeError("sys.exit() cannot end the process from the thread of a listener") from error

    def report_changes() -> None:
        with staying_after_fork(), contextlib.closing(mirror):
            while mirror.wait_for(mirror.has_news) and not mirror.is_exhausted():
                if (change := mirror.next_change()) is not None:
                    with mirror.logging_listener_failure():
                        report(change)

    threading.Thread(target=report_changes, name="holdfast view", daemon=True, context=contextvars.Context()).start()


def _take(claim: Claim) -> None:
    if claim.on_queued is not None:
        _report_positions(claim, claim.on_queued)
    claim.wait_for(claim.has_acquire_result)
    claim.take()


def _report_positions(claim: Claim, on_queued: QueueHandler) -> None:
    """Calls the handler with each new queue position, until the wait is over."""
    while claim.wait_for(claim.has_acquire_news) and (position := claim.next_position()):
        with logging_handler_failure(claim):
            completed(on_queued(position))


def _finish(claim: Claim, error: BaseException | None) -> None:
    claim.finish(error)
    claim.wait_for(claim.has_release_result, claim.release_timeout())
    work = current_work.get()
    if work is not None and work is not claim and claim.was_interrupted():
        work.has_interrupted_inner_lock = True
