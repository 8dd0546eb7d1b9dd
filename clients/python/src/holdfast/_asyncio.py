"""The asyncio interface. Its methods never block the event loop, and a lost lock cancels the task that holds it."""

import asyncio
import contextlib
import contextvars
import inspect
import math
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable, Iterator, Mapping
from concurrent.futures import Future
from datetime import date
from typing import Any, Never, Self, Unpack, overload

from ._base.cancellation import Cancellation
from ._base.clock import Duration, now
from ._base.json_object import Json
from ._base.waitable import Waitable
from ._blocks import AsyncBlock, AsyncLockBlock, awaited
from ._closing import Closing, SessionClosing, Wait
from ._core import BaseClient, BaseLock, BaseLocker, BaseSession, BaseView, OnceResult, done_elsewhere
from ._errors import ClientClosed, HoldfastError, logger
from ._leases.claim import Claim, QueueHandler, logging_handler_failure
from ._leases.session import SessionClaim
from ._leases.tracking.leftover import BlockWork, Leftover
from ._recipes.election import Campaign
from ._recipes.inspection import LockInfo, LockSummary, lock_pages, read_lock, read_request
from ._recipes.observer import Leader, leader_in, leaders
from ._recipes.reopening import Reopener, ReopeningSession
from ._recipes.supervisor import ErrorHandler
from ._recipes.view import Mirror
from ._recipes.view_changes import ViewChange, ViewHolder
from ._recipes.watch import Watch, WatchEvent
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
from ._stop_order import StopOrder
from ._uninterrupted import anyio_shield

_ENDED_TASK = object()
_SHUTDOWN_WAIT = 0.25
_STOP_MESSAGE = "the work under a Holdfast lock must stop"


class AsyncLostEvent:
    """The reading side of an `asyncio.Event`. Other threads may call `is_set` too."""

    def __init__(self, claim: Claim) -> None:
        self._claim = claim

    def __bool__(self) -> bool:
        return self.is_set()

    def is_set(self) -> bool:
        self._claim.add_user()
        return self._claim.must_stop()

    async def wait(self, timeout: Duration | None = None) -> bool:
        """Returns True as soon as the event is set, or False after the timeout."""
        return await _wait_for(self._claim, self.is_set, wait_seconds(timeout))


class AsyncLock(BaseLock):
    """A held lock."""

    @property
    def lost(self) -> AsyncLostEvent:
        """An event that is set when the work must stop: the lock is lost, revoked or released, or the client closes."""
        return AsyncLostEvent(self._claim)

    async def proclaim(self, value: object) -> None:
        """Replaces the value that `leader` and `observe` report for this holder."""
        change = self._change_value(value)
        cancellation = self._client._cancellation()
        await _in_thread(lambda: self._publish(change, [self.name], cancellation), cancellation)

    async def set_metadata(self, metadata: Mapping[str, Any]) -> None:
        """Replaces the metadata that other clients see. See `Lock.set_metadata`."""
        change = self._change_metadata(metadata)
        cancellation = self._claim.new_cancellation()
        await _in_thread(lambda: self._publish(change, self.tokens, cancellation), cancellation)

    async def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before, and Unavailable if no node confirms the release."""
        try:
            if (work_error := self._claim.work_error()) is not None:
                # That exception fails the attempt, and no error of the release may replace it.
                await _finish(self._claim, work_error)
                return
            self._claim.withhold_outcome()
            await _finish(self._claim, None)
        except BaseException as error:
            self._claim.ensure_finished(error)
            raise
        self._claim.conclude(must_confirm=True)


class AsyncHolderView(BaseView):
    """The holders of a lock or a prefix. Await it or enter it to open it. `HolderView` has the full documentation."""

    def __init__(
        self, mirror: Mirror, on_change: Callable[[ViewChange, AsyncHolderView], object] | None, timeout: float
    ) -> None:
        super().__init__(mirror)
        self._on_change = on_change
        self._timeout = timeout
        self._is_started = False
        # The event loop keeps only weak references to its tasks.
        self._reporter: asyncio.Task[None] | None = None

    def __await__(self) -> Generator[Any, None, Self]:
        return self._open().__await__()

    async def __aenter__(self) -> Self:
        return await self._open()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def holders(self) -> tuple[ViewHolder, ...]:
        """Returns the holders in the order of their locks and tokens. Any thread may call it."""
        if not self._mirror.has_state():
            raise RuntimeError("this view is not open: write `async with client.view(name) as view`, or await it")
        return super().holders()

    async def close(self) -> None:
        """Ends the view, which keeps its last state. It does not wait for a running call of the listener."""
        self._mirror.close()

    async def wait(self, timeout: Duration | None = None) -> bool:
        """Returns True once the view has ended, or False after the timeout. Raises the error that ended it, if any."""
        has_ended = await _wait_for(self._mirror, self._mirror.has_ended, wait_seconds(timeout))
        self._raise_error()
        return has_ended

    async def _open(self) -> Self:
        mirror = self._mirror
        try:
            if not self._is_started:
                self._is_started = True
                mirror.start()
                if self._on_change is not None:
                    self._reporter = asyncio.create_task(self._report_changes(self._on_change), name="holdfast view")
            await _wait_for(mirror, mirror.has_start_result, self._timeout)
            mirror.check_started()
        except BaseException:
            mirror.close()
            raise
        return self

    async def _report_changes(self, on_change: Callable[[ViewChange, AsyncHolderView], object]) -> None:
        mirror = self._mirror
        # A view whose listener has been canceled must not look as if it still reported changes.
        with contextlib.closing(mirror):
            while not mirror.is_exhausted():
                await _wait_for(mirror, mirror.has_news)
                while (change := mirror.next_change()) is not None:
                    with mirror.logging_listener_failure(), _failing_on_foreign_cancellation():
                        result = on_change(change, self)
                        if inspect.isawaitable(result):
                            await result
                    await asyncio.sleep(0)


class _AsyncLocker[Ttl: Duration](BaseLocker):
    """The methods that a client and a session share."""

    # Only a session of `run_in_session` has one.
    _stop_order: StopOrder | None = None

    def lock(
        self,
        name: str,
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[LockOptions[Ttl]],
    ) -> AsyncLockBlock[AsyncLock]:
        """Holds the lock during the block. If the lock is lost, the block is canceled and raises LockLost."""
        return AsyncLockBlock(lambda: self._hold(self._claim(name, lock_fields(options), wait, on_queued)))

    def try_lock(self, name: str, **options: Unpack[LockOptions[Ttl]]) -> AsyncLockBlock[AsyncLock]:
        """Like `lock`, but does not wait. If the lock is busy, it raises LockBusy, and the block does not run."""
        return self.lock(name, wait=0, **options)

    async def acquire(
        self,
        name: str,
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[LockOptions[Ttl]],
    ) -> AsyncLock:
        """Acquires the lock until you release it. No task is canceled if it is lost, so watch its `lost` event."""
        return await self._acquire(self._claim(name, lock_fields(options), wait, on_queued))

    def lock_all(
        self,
        names: Iterable[str],
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[HoldOptions[Ttl]],
    ) -> AsyncLockBlock[AsyncLock]:
        """Like `lock`, for up to 64 exclusive locks that are acquired atomically. The loss of one stops the work."""
        listed = lock_names(names)
        return AsyncLockBlock(lambda: self._hold(self._multi_claim(listed, options, wait, on_queued)))

    async def acquire_all(
        self,
        names: Iterable[str],
        *,
        wait: Duration | None = 60,
        on_queued: QueueHandler | None = None,
        **options: Unpack[HoldOptions[Ttl]],
    ) -> AsyncLock:
        """Like `acquire`, for up to 64 exclusive locks that are acquired atomically, and released together."""
        return await self._acquire(self._multi_claim(names, options, wait, on_queued))

    async def lead(
        self,
        name: str,
        work: Callable[[AsyncLock], object],
        *,
        value: object = None,
        on_error: ErrorHandler | None = None,
        retry_denied: bool = False,
        on_queued: QueueHandler | None = None,
        **options: Unpack[HoldOptions[Ttl]],
    ) -> None:
        """Campaigns in an election, and awaits `work` whenever this client becomes the leader."""
        check_work(work)
        fields = election_fields(value, options)
        campaign = Campaign(on_error, retry_denied=retry_denied)
        while True:
            claim = self._campaign_claim(name, fields, on_queued, delay=campaign.delay)
            try:
                async with self._block(claim) as lock:
                    await _execute(work, lock)
                return
            except Exception as error:
                if not campaign.continues_after(claim, error):
                    return
                if inspect.iscoroutine(campaign.handler_result):
                    await campaign.handler_result
            finally:
                claim.free_abandoned_resources()

    async def _acquire(self, claim: Claim) -> AsyncLock:
        try:
            try:
                self._client._process.start(claim)
                await _take(claim)
                return AsyncLock(self._client, claim)
            except BaseException as error:
                await _finish(claim, error)
                raise
        except BaseException as error:
            claim.ensure_finished(error)
            raise

    def _block(self, claim: Claim) -> AsyncBlock[AsyncLock]:
        return AsyncBlock(lambda: self._hold(claim))

    def _hold(self, claim: Claim) -> AsyncGenerator[AsyncLock]:
        return self._hold_as(claim, lambda: AsyncLock(self._client, claim))

    async def _hold_as[T](self, claim: Claim, create_handle: Callable[[], T]) -> AsyncGenerator[T]:
        try:
            try:
                self._client._start_block(claim, holder=asyncio.current_task())
                await _take(claim)
                handle = create_handle()
                with (
                    _outlasting_threads(claim, delegates_work=self._client._delegates_work),
                    _cancel_on_stop(claim, self._stop_order),
                ):
                    yield handle
            except BaseException as error:
                # After a failure, the end of `asyncio.run` cancels even an uninterrupted step, but not its subprocess.
                if isinstance(error, asyncio.CancelledError) and now() >= claim.grace_until:
                    claim.forgo_release()
                await _finish(claim, error)
                raise
            await _finish(claim, None)
        except BaseException as error:
            claim.ensure_finished(error)
            raise
        claim.conclude(must_confirm=False)


class AsyncSession(_AsyncLocker[Never], BaseSession[AsyncLock]):
    """One lease for many locks, which end together. `Session` has the full documentation."""

    @property
    def lost(self) -> AsyncLostEvent:
        """An event that is set when the work under all its locks must stop: it is lost, revoked or closing."""
        return AsyncLostEvent(self._session)

    async def close(self, timeout: Duration | None = None) -> list[str]:
        """Ends its waits, cancels its blocks, waits until they have ended, and then releases all its locks."""
        await _await_all(self._closing(timeout, caller=asyncio.current_task()).hand_over())
        return self._session.held_locks()

    async def wait_closed(self, timeout: Duration | None = None) -> bool:
        """Returns True once closing has ended, or False after the timeout. See `Client.wait_closed`."""
        return await _await(self._wait_closed(timeout, caller=asyncio.current_task()))


class AsyncClient(_AsyncLocker[Duration], BaseClient):
    """The asyncio counterpart of `Client`, whose methods are documented in full. It is not bound to one event loop."""

    _cancels_blocks = True

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, _kind: object = None, error: BaseException | None = None, *_: object) -> None:
        with anyio_shield():
            await _close(self._closing(None, caller=asyncio.current_task(), error=error))

    def session(self, **options: Unpack[SessionOptions]) -> AsyncBlock[AsyncSession]:
        """Opens a session for the block, and closes it afterwards. Raises LockLost at the end if it was lost."""
        return AsyncBlock(lambda: self._hold_session(self._session_claim(options)))

    async def open_session(self, **options: Unpack[SessionOptions]) -> AsyncSession:
        """Opens a session, and renews it until you call its `close`."""
        return await self._open_session(self._session_claim(options))

    async def run_in_session(
        self,
        work: Callable[[AsyncSession], object],
        *,
        on_error: ErrorHandler | None = None,
        retry_denied: bool = False,
        **options: Unpack[RunInSessionOptions],
    ) -> None:
        """Awaits `work` in a session. A loss cancels it, and it starts again in a new session.

        See `Client.run_in_session`.
        """
        check_work(work, argument="session")
        session_fields, member_fields = reopening_fields(options)
        reopener = Reopener(on_error, retry_denied=retry_denied)

        async def continues_after_work(claim: ReopeningSession) -> bool:
            try:
                await self._work_in_session(claim, work, options.get("member"), member_fields)
            except Exception as error:
                continues = reopener.continues_after(claim, error)
                if inspect.iscoroutine(reopener.handler_result):
                    await reopener.handler_result
                return continues
            finally:
                claim.free_abandoned_resources()
            return reopener.continues_after(claim, None)

        while True:
            claim = self._reopening_session(session_fields, delay=reopener.delay)
            try:
                if not await continues_after_work(claim):
                    break
                await _wait_for(claim, claim.is_replaceable)
            except BaseException as error:
                await _close_session(claim, error)
                raise
        await _close_session(claim, None)

    def current_lock(self) -> AsyncLock:
        """Returns the lock of the innermost running function that is decorated with this client's `lock`."""
        return self._current_lock(AsyncLock)

    @overload
    async def once[T](
        self,
        job: str,
        run: str | date,
        work: Callable[[AsyncLock], Awaitable[T]],
        *,
        wait: Duration | None = None,
        on_queued: QueueHandler | None = None,
        **options: Unpack[RunOptions],
    ) -> OnceResult[T]: ...

    @overload
    async def once[T](
        self,
        job: str,
        run: str | date,
        work: Callable[[AsyncLock], T],
        *,
        wait: Duration | None = None,
        on_queued: QueueHandler | None = None,
        **options: Unpack[RunOptions],
    ) -> OnceResult[T]: ...

    async def once[T](
        self,
        job: str,
        run: str | date,
        work: Callable[[AsyncLock], Awaitable[T] | T],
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
        check_work(work)
        claim = self._claim(job, run_fields(run, options), wait, on_queued)
        try:
            async with self._block(claim) as lock:
                return OnceResult(ran=True, result=await _execute(work, lock), owner=claim.fields["owner"])
        except HoldfastError as error:
            return done_elsewhere(claim, error)
        finally:
            claim.free_abandoned_resources()

    async def schedule(
        self,
        job: str,
        cron: str,
        work: Callable[[AsyncLock], object],
        *,
        on_error: ErrorHandler | None = None,
        **options: Unpack[ScheduleOptions],
    ) -> None:
        """Executes each run of a cron schedule on one of the clients that await this, until canceled or closed.

        All schedules of a name share its runs, so a second one in this client raises ValueError.

        By default, a run gets three attempts by all clients together, 15 and 30 seconds apart, so an outage of a minute
        can cost the run. With `max_attempts=8`, the attempts span 32 minutes. They end when the next run is due. Work
        that continues after losing the lock can overlap with later attempts and runs.
        """
        with _logging_rejection(job):
            tasks = _WorkerTasks(self, self._scheduler(job, cron, options), work, on_error)
        if (other := self._process.live_scheduler(job)) is not None:
            # The caller may have just canceled it, which takes effect only in a later turn of the event loop.
            await _wait_for(other, other.is_stopping, _SHUTDOWN_WAIT)
        await tasks.run()

    async def partitions(
        self,
        group: str,
        partitions: int | Iterable[str],
        work: Callable[[AsyncLock], object],
        *,
        on_error: ErrorHandler | None = None,
        **options: Unpack[PartitionOptions],
    ) -> None:
        """Runs `work` in a task for each partition of this worker's share, until canceled or closed."""
        with _logging_rejection(group):
            tasks = _WorkerTasks(self, self._partition_worker(group, partitions, options), work, on_error)
        await tasks.run()

    async def is_reachable(self) -> bool:
        """Returns whether a node is ready to serve calls. It asks for at most three seconds, and raises nothing."""
        cancellation = self._cancellation()
        return await _in_thread(lambda: self._process.transport.is_reachable(cancellation), cancellation)

    async def inspect(self, name: str) -> LockInfo:
        """Returns all holders and waiters of a lock."""
        cancellation = self._cancellation()
        return await _in_thread(lambda: read_lock(name, self._reader(cancellation)), cancellation)

    async def list_locks(self, prefix: str = "") -> AsyncGenerator[LockSummary]:
        """Yields the locks with this prefix that are held or waited for, in the order of their names."""
        cancellation = self._cancellation()
        pages = lock_pages(prefix, self._reader(cancellation))
        while (page := await _in_thread(lambda: next(pages, None), cancellation)) is not None:
            for lock in page:
                yield lock

    async def leader(self, name: str) -> Leader | None:
        """Returns the current leader of an election, or None if it has none."""
        request = read_request(name)
        cancellation = self._cancellation()
        return leader_in(await _in_thread(lambda: self._call(request, cancellation), cancellation))

    async def observe(self, name: str) -> AsyncGenerator[Leader | None]:
        """Yields the current leader and then each change. It outlasts outages, and ends when the client is closed."""
        cancellation = self._cancellation()
        changes = ([leader] for leader in leaders(self._process.transport, name, cancellation))
        while change := await _in_thread(lambda: next(changes, None), cancellation):
            yield change[0]

    def watch(
        self, name: str | None = None, *, prefix: str | None = None, after: str | None = None, state: bool = True
    ) -> AsyncGenerator[WatchEvent]:
        """Yields the events of one lock, or of all locks with a prefix, in order. See `Client.watch`."""
        return _events_of(self._watch(name, prefix, after=after, state=state))

    def view(
        self,
        name: str | None = None,
        *,
        prefix: str | None = None,
        on_change: Callable[[ViewChange, AsyncHolderView], object] | None = None,
        timeout: Duration | None = None,
    ) -> AsyncHolderView:
        """Returns a live view of holders, which `await` or `async with` opens. See `Client.view`.

        `on_change` runs in a task of its own, and may be async.
        """
        limit = wait_seconds(timeout, option="timeout")
        return AsyncHolderView(self._mirror(name, prefix, on_change), on_change, limit)

    async def close(self, timeout: Duration | None = None) -> list[str]:
        """Lets scheduled runs finish, cancels all other work, and waits until it has ended. See `Client.close`."""
        await _close(self._closing(timeout, caller=asyncio.current_task()))
        return self._process.held_locks()

    async def wait_closed(self, timeout: Duration | None = None) -> bool:
        """Returns True once closing has ended, or False after the timeout. See `Client.wait_closed`."""
        return await _await(self._wait_closed(timeout, caller=asyncio.current_task()))

    async def _open_session(self, claim: SessionClaim) -> AsyncSession:
        try:
            self._process.start(claim)
            await _take(claim)
            return AsyncSession(self, claim)
        except BaseException:
            claim.close()
            raise

    async def _hold_session(self, claim: SessionClaim) -> AsyncGenerator[AsyncSession]:
        try:
            session = await self._open_session(claim)
            try:
                yield session
            except BaseException as error:
                await _close_session(claim, error)
                raise
            with anyio_shield():
                await session.close()
        except BaseException:
            # A signal handler may have raised before closing had begun.
            claim.close_with_locks()
            raise
        session._raise_loss()

    async def _work_in_session(
        self, claim: ReopeningSession, work: Callable[[AsyncSession], object], member: str | None, member_fields: Json
    ) -> None:
        self._process.start(claim)
        await _take(claim)
        session = AsyncSession(self, claim)
        if member is not None:
            session._member = await self._acquire(claim.new_membership(member, member_fields))
        work_claim = claim.new_work()
        session._stop_order = StopOrder(work_claim)
        async with AsyncBlock(lambda: session._hold_as(work_claim, lambda: None)):
            await _execute(work, session)


class _WorkerTasks:
    """Runs each call of a worker's work in a task, and its error handler in the task that awaits `run`."""

    def __init__(
        self,
        client: AsyncClient,
        worker: Worker[Any],
        work: Callable[[AsyncLock], object],
        on_error: ErrorHandler | None,
    ) -> None:
        check_work(work)
        self._client = client
        self._worker = worker
        self._work = work
        self._on_error = on_error
        # The event loop keeps only weak references to its tasks.
        self._tasks: dict[asyncio.Task[None], WorkClaim] = {}

    async def run(self) -> None:
        loop = asyncio.get_running_loop()
        context = contextvars.copy_context()
        worker = self._worker
        worker.on_error = self._on_error
        worker.reporter = asyncio.current_task()
        worker.launch = lambda claim: loop.call_soon_threadsafe(self._start_task, claim, context=context)
        try:
            with _logging_rejection(worker.name):
                self._client._process.start(worker)
            await self._report_until_end()
        except asyncio.CancelledError:
            with anyio_shield():
                await self._shut_down()
            raise
        finally:
            worker.close()
            worker.drop_handler()
        worker.raise_failure()

    async def _shut_down(self) -> None:
        self._worker.shut_down()
        # The program has failed, and has already waited for this work.
        if self._worker.is_overdue():
            return
        try:
            await self._report_until_end()
        except asyncio.CancelledError:
            # A second cancellation ends the drain, but the interrupted run must still be handed over.
            if not self._worker.has_drained():
                self._worker.close()
                await self._report_until_end()
            raise

    async def _report_until_end(self) -> None:
        while True:
            await _wait_for(self._worker, self._worker.has_news)
            if self._on_error is None or not self._worker.errors:
                return
            with self._worker.next_error() as error:
                result = self._on_error(error)
                if inspect.isawaitable(result):
                    await result
            # Its traceback would keep the local variables of the work alive until the next error.
            del error

    def _start_task(self, claim: WorkClaim) -> None:
        task = asyncio.create_task(self._hold_and_work(claim), name=claim.name)
        self._tasks[task] = claim
        task.add_done_callback(self._end_task)

    def _end_task(self, task: asyncio.Task[None]) -> None:
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        claim = self._tasks.pop(task)
        # The claim outlives the task, whose exception would keep the local variables of the work alive.
        claim.holder = _ENDED_TASK
        self._worker.end_work(claim, error)

    async def _hold_and_work(self, claim: WorkClaim) -> None:
        current_work.set(claim)
        try:
            async with self._client._block(claim) as lock:
                await self._call_work(claim, lock)
        except ClientClosed:
            # The end of `asyncio.run` would log it as unhandled.
            if not claim.was_interrupted():
                raise

    async def _call_work(self, claim: WorkClaim, lock: AsyncLock) -> None:
        try:
            await _execute(self._work, lock)
        except (asyncio.CancelledError, ClientClosed) as error:
            # A shutdown that cancels all tasks stops the worker a moment later, when nothing is left to drain.
            await _wait_for(claim, claim.must_stop, _SHUTDOWN_WAIT)
            if not claim.must_stop() and not self._worker.has_drained():
                self._worker.close()
            claim.fail_unless_stopped(error)
            raise


@contextlib.contextmanager
def _logging_rejection(name: str) -> Iterator[None]:
    """Logs why a worker cannot start, because its task may not be awaited until the service shuts down."""
    try:
        yield
    except Exception as error:
        logger.error("the worker for %r did not start: %s", name, error)
        raise


@contextlib.contextmanager
def _failing_on_foreign_cancellation() -> Iterator[None]:
    """Keeps the CancelledError of an awaited task or future from ending the current task in silence."""
    task = asyncio.current_task()
    assert task is not None
    try:
        yield
    except asyncio.CancelledError as error:
        if task.cancelling():
            raise
        raise RuntimeError("it has awaited a task or future that was canceled") from error


@contextlib.contextmanager
def _cancel_on_stop(claim: Claim, order: StopOrder | None) -> Iterator[None]:
    """Cancels the current task when the work must stop, and raises the reason instead, as `asyncio.timeout` does."""
    task = asyncio.current_task()
    assert task is not None
    earlier_cancellations = task.cancelling()
    reason: HoldfastError | None = None

    def look() -> None:
        nonlocal reason
        is_due = reason is None and not claim.has_caller_left() and claim.must_stop()
        if is_due and (order is None or order.may_cancel(claim)):
            reason = claim.stop_reason()
            task.cancel(_STOP_MESSAGE)

    try:
        with _Watch(claim, look), contextlib.nullcontext() if order is None else order.including(claim, task, look):
            yield
    except asyncio.CancelledError as error:
        # If other code has canceled the task as well, that cancellation must propagate.
        if reason is not None and task.cancelling() <= earlier_cancellations + 1:
            raise reason from error
        raise
    finally:
        if reason is not None:
            task.uncancel()


@contextlib.contextmanager
def _outlasting_threads(claim: Claim, *, delegates_work: bool) -> Iterator[None]:
    """Delays the release of a canceled block for the work that it may have left in other threads."""
    block_work = BlockWork(delegates_work=delegates_work)
    claim.block_work = block_work
    cancellation: BaseException | None = None
    try:
        yield
    except BaseException as error:
        causes = (error, error.__cause__)
        cancellation = next((cause for cause in causes if isinstance(cause, asyncio.CancelledError)), None)
        raise
    finally:
        block_work.end()
        # The client may also have canceled the task because of an inner or an outer lock.
        if claim.must_stop() or (cancellation is not None and _STOP_MESSAGE in cancellation.args):
            leftover = block_work.possible_work()
        elif cancellation is not None:
            leftover = block_work.known_work()
        else:
            leftover = Leftover()
        claim.end_block(block_work, leftover)


class _Watch:
    """Calls `look` on the event loop after each change of the subject, and whenever a lease may have run out."""

    def __init__(self, subject: Waitable, look: Callable[[], None]) -> None:
        self._subject = subject
        self._look = look
        self._loop = asyncio.get_running_loop()
        # It is None outside the `with` statement.
        self._timer: asyncio.Handle | None = None

    def __enter__(self) -> None:
        self._timer = self._loop.call_soon(self._tick)
        self._subject.add_listener(self._wake)

    def __exit__(self, *_: object) -> None:
        self._subject.remove_listener(self._wake)
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None

    def _tick(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = self._loop.call_later(self._subject.next_check(), self._tick)
            self._look()

    def _wake(self) -> None:
        # The event loop may have been closed without ending its tasks.
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._tick)


async def _wait_for(subject: Waitable, condition: Callable[[], bool], timeout: float = math.inf) -> bool:
    met = asyncio.Event()
    timer = None if timeout == math.inf else asyncio.get_running_loop().call_later(timeout, met.set)
    try:
        with _Watch(subject, lambda: met.set() if condition() else None):
            await met.wait()
    finally:
        if timer is not None:
            timer.cancel()
    return condition()


async def _await(wait: Wait) -> bool:
    return await _wait_for(wait.subject, wait.is_over, wait.timeout)


async def _await_all(waits: Iterable[Wait]) -> None:
    for wait in waits:
        await _await(wait)


async def _close(closing: Closing) -> None:
    if closing.may_block_work():
        await _await_all(closing.close_in_background())
        return
    try:
        try:
            await _await_all(closing.drain())
        except asyncio.CancelledError:
            await _await_all(closing.end_drain())
            raise
        await _await_all(closing.hand_over())
    finally:
        closing.finish_in_background()


async def _close_session(claim: SessionClaim, error: BaseException | None) -> None:
    with anyio_shield():
        await _await_all(SessionClosing(claim, caller=asyncio.current_task(), limit=math.inf, error=error).hand_over())


async def _take(claim: Claim) -> None:
    if claim.on_queued is not None:
        await _report_positions(claim, claim.on_queued)
    await _wait_for(claim, claim.has_acquire_result)
    claim.take()


async def _report_positions(claim: Claim, on_queued: QueueHandler) -> None:
    """Calls the handler with each new queue position, until the wait is over."""
    while await _wait_for(claim, claim.has_acquire_news) and (position := claim.next_position()):
        with logging_handler_failure(claim):
            result = on_queued(position)
            if inspect.isawaitable(result):
                await result


async def _finish(claim: Claim, error: BaseException | None) -> None:
    claim.finish(error)
    await _wait_for(claim, claim.has_release_result, claim.release_timeout())


async def _execute[Handle, T](work: Callable[[Handle], Awaitable[T] | T], handle: Handle) -> T:
    result = work(handle)
    return awaited(await result if inspect.isawaitable(result) else result)


async def _events_of(watch: Watch) -> AsyncGenerator[WatchEvent]:
    batches = watch.batches()
    try:
        while batch := await _in_thread(lambda: next(batches, None), watch.cancellation):
            for event in watch.while_open(batch):
                yield event
    finally:
        # It ends the stream even if a thread is still reading it.
        watch.cancellation.cancel()


async def _in_thread[T](call: Callable[[], T], cancellation: Cancellation) -> T:
    result: Future[T] = Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(call())
        except BaseException as error:
            result.set_exception(error)

    # A call can last as long as an outage, and the thread of an executor would keep the process from exiting.
    threading.Thread(target=run, name="holdfast", daemon=True).start()
    try:
        return await asyncio.wrap_future(result)
    except asyncio.CancelledError:
        cancellation.cancel()
        raise
