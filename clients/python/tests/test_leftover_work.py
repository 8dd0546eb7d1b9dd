"""Which work in other threads and processes the lock of an asyncio block waits for.

`TABLE` is the rule. Each cell starts one kind of work in one way, stops the block, and watches the lock.
"""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import itertools
import multiprocessing
import queue
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from concurrent.futures.thread import _WorkItem
from multiprocessing.pool import ThreadPool

import anyio
import pytest
import uvloop
from anyio.to_thread import run_sync
from asgiref.sync import sync_to_async
from starlette.concurrency import run_in_threadpool

import holdfast
from support.processes import PROGRAMS, run_python
from support.steps import Step
from support.waiting import until_async

NEVER = "never waits"
UNLESS_OPTION = "waits when the client stops the block, unless delegates_work=False"
IF_STOPPED = "waits when the client stops the block"
IF_CANCELED = "also waits when other code cancels the block"

# For each way to submit work: the rule for a job in a pool, for a thread, and for a daemon thread.
TABLE = {
    "by_block": (IF_CANCELED, IF_STOPPED, NEVER),
    "by_subtask": (IF_CANCELED, IF_STOPPED, NEVER),
    "by_block_using_lock": (IF_CANCELED, IF_CANCELED, IF_CANCELED),
    "by_other_task": (UNLESS_OPTION, UNLESS_OPTION, NEVER),
    "by_other_task_using_lock": (IF_CANCELED, IF_CANCELED, IF_CANCELED),
    "by_other_task_after_one_using_lock": (UNLESS_OPTION, UNLESS_OPTION, NEVER),
    "delegated_to_older_task": (UNLESS_OPTION, UNLESS_OPTION, NEVER),
    "before_block": (NEVER, NEVER, NEVER),
    "already_finished": (NEVER, NEVER, NEVER),
}
# The lease is renewed for these.
OWN_JOBS = ("by_block", "by_subtask", "by_block_using_lock", "by_other_task_using_lock")
OWN_THREADS = ("by_block_using_lock",)

# Rarer ways to submit a job, which are tried with one pool, and a client that closes.
SPECIAL_CASES = {
    "by_canceled_other_task": UNLESS_OPTION,
    "by_concurrent_block": UNLESS_OPTION,
    "delegated_to_task_of_earlier_block": UNLESS_OPTION,
    "queued_by_other_task_behind_older_job": UNLESS_OPTION,
    "queued_by_block_behind_older_job": IF_STOPPED,
    "queued_by_block_behind_own_job": IF_STOPPED,
    "by_block_and_awaited_by_other_task": IF_STOPPED,
    "by_subtask_with_empty_context": IF_STOPPED,
    "by_block_that_other_task_entered": IF_STOPPED,
    "by_nested_block": IF_STOPPED,
    "by_nested_block_that_ended": IF_STOPPED,
    "by_job_of_block": IF_STOPPED,
}
# The client cannot tell that these come from the block.
UNMARKED_CASES = ("by_subtask_with_empty_context", "by_block_that_other_task_entered")

STOPS = ("close", "revocation", "handover", "cancellation", "return")
RENEWING_STOPS = ("close", "handover", "cancellation")


async def in_new_thread(function, *, daemon):
    thread = threading.Thread(target=function, daemon=daemon)
    thread.start()
    await until_async(lambda: not thread.is_alive())


async def in_multiprocessing_pool(pool, function):
    await until_async(pool.apply_async(function).ready)


def with_saved_submit(pool, function):
    """Calls the method that `pool.submit` was before the first client wrapped it."""
    return asyncio.wrap_future(inspect.unwrap(type(pool).submit)(pool, function))


KINDS = {
    "to_thread": lambda scene, work: asyncio.to_thread(work),
    "default_executor": lambda scene, work: asyncio.get_running_loop().run_in_executor(None, work),
    "own_executor": lambda scene, work: asyncio.get_running_loop().run_in_executor(scene.pool, work),
    "submit": lambda scene, work: asyncio.wrap_future(scene.pool.submit(work)),
    "saved_submit": lambda scene, work: with_saved_submit(scene.pool, work),
    "saved_process_submit": lambda scene, work: with_saved_submit(scene.processes, work),
    "process_pool": lambda scene, work: asyncio.get_running_loop().run_in_executor(scene.processes, work),
    "multiprocessing": lambda scene, work: in_multiprocessing_pool(scene.multiprocessing_pool, work),
    "anyio": lambda scene, work: anyio.to_thread.run_sync(work),
    "anyio_by_name": lambda scene, work: run_sync(work, abandon_on_cancel=True),
    "starlette": lambda scene, work: run_in_threadpool(work),
    "asgiref": lambda scene, work: sync_to_async(work)(),
    "thread": lambda scene, work: in_new_thread(work, daemon=False),
    "daemon_thread": lambda scene, work: in_new_thread(work, daemon=True),
}
# The other kinds reach the client in the same way as one of these.
DISTINCT_KINDS = (
    "to_thread",
    "saved_submit",
    "process_pool",
    "multiprocessing",
    "anyio_by_name",
    "thread",
    "daemon_thread",
)


def expected_result(rule, stop, delegates_work):
    if stop == "return" or rule == NEVER:
        return "passes on"
    if stop == "cancellation":
        return "waits" if rule == IF_CANCELED else "passes on"
    return "passes on" if rule == UNLESS_OPTION and not delegates_work else "waits"


def cells():
    for kind, way, stop, delegates_work in itertools.product(KINDS, TABLE, STOPS, (True, False)):
        if kind in ("process_pool", "saved_process_submit", "multiprocessing") and "using_lock" in way:
            continue
        if stop != "close" and kind not in DISTINCT_KINDS:
            continue
        if (way, stop) == ("by_block", "return"):
            continue
        column = {"thread": 1, "daemon_thread": 2}.get(kind, 0)
        expected = expected_result(TABLE[way][column], stop, delegates_work)
        if stop in RENEWING_STOPS and way in (OWN_JOBS if column == 0 else OWN_THREADS):
            expected = "waits beyond the deadline"
        yield kind, way, stop, delegates_work, expected
    for (way, rule), delegates_work in itertools.product(SPECIAL_CASES.items(), (True, False)):
        is_own = rule == IF_STOPPED and way not in UNMARKED_CASES
        expected = "waits beyond the deadline" if is_own else expected_result(rule, "close", delegates_work)
        yield "to_thread", way, "close", delegates_work, expected


def is_in_ci(kind, way, stop, delegates_work):
    if kind == "to_thread":
        return stop in ("close", "cancellation") or (way == "by_other_task" and delegates_work)
    if kind == "multiprocessing":
        return False
    is_basic = way in ("by_block", "by_other_task", "already_finished")
    return kind in DISTINCT_KINDS and is_basic and stop == "close" and not delegates_work


def parameters():
    for *cell, expected in cells():
        title = "-".join(map(str, cell))
        yield pytest.param(asyncio.run, *cell, expected, id=title, marks=() if is_in_ci(*cell) else pytest.mark.release)
        if "close" in cell:
            yield pytest.param(uvloop.run, *cell, expected, id=f"uvloop-{title}", marks=pytest.mark.release)


class Scene:
    """A block that runs in a task of its own. Each way to submit work is a method, which runs outside of that task."""

    def __init__(self, client, name, directory, *, kind, is_partition=False):
        self.client = client
        self.name = name
        self.pool = ThreadPoolExecutor(1)
        self.processes = ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
        self.step = Step(directory / "step")
        # It occupies the pool until the block has ended.
        self.blocker = Step(directory / "blocker")
        self.may_return = asyncio.Event()
        self.lock = None
        self.block = None
        self._kind = kind
        self._is_partition = is_partition
        self._tasks = []
        self._cleanup = contextlib.ExitStack()

    @functools.cached_property
    def multiprocessing_pool(self):
        pool = multiprocessing.get_context("spawn").Pool(1)
        # `terminate` would hang if it killed the worker while that holds the lock of the result queue.
        self._cleanup.callback(pool.join)
        self._cleanup.callback(pool.close)
        return pool

    async def aclose(self):
        self.blocker.let_end()
        self.step.let_end()
        await self.client.close()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self.pool.shutdown()
        self.processes.shutdown()
        self._cleanup.close()

    def spawn(self, awaitable):
        self._tasks.append(asyncio.ensure_future(awaitable))
        return self._tasks[-1]

    async def submit(self, work=None):
        await KINDS[self._kind](self, work or self.step.run)

    async def enter(self, inside=lambda: None, *, entering=lambda awaitable: awaitable):
        """Starts the block. It calls `inside`, awaits the result if that is a coroutine, and then stays open."""

        async def work(lock):
            self.lock = lock
            result = inside()
            if asyncio.iscoroutine(result):
                await result
            await self.may_return.wait()

        async def hold():
            async with contextlib.AsyncExitStack() as stack:
                await work(await entering(stack.enter_async_context(self.client.lock(self.name))))

        self.block = self.spawn(self.client.partitions(self.name, 1, work) if self._is_partition else hold())
        await until_async(lambda: self.lock)

    def _check_and_run(self):
        self.lock.check()
        self.step.run()

    async def _consume(self, jobs):
        await self.submit(await jobs.get())

    async def _submit_under_other_lock(self):
        async with self.client.lock(f"{self.name}/other"):
            await self.submit()

    async def _enter_and_complete(self, work):
        subtasks = []
        await self.enter(lambda: subtasks.append(self.spawn(self.submit(work))))
        await subtasks[0]

    async def by_block(self):
        await self.enter(self.submit)

    async def by_subtask(self):
        await self.enter(lambda: self.spawn(self.submit()))

    async def by_block_using_lock(self):
        await self.enter(lambda: self.spawn(self.submit(self._check_and_run)))

    async def by_other_task(self):
        await self.enter()
        self.spawn(self.submit())

    async def by_other_task_using_lock(self):
        await self.enter()
        self.spawn(self.submit(self._check_and_run))

    async def by_other_task_after_one_using_lock(self):
        await self._enter_and_complete(lambda: self.lock.check())
        self.spawn(self.submit())

    async def delegated_to_older_task(self):
        jobs = asyncio.Queue()
        self.spawn(self._consume(jobs))
        await self.enter(lambda: jobs.put_nowait(self.step.run))

    async def before_block(self):
        self.spawn(self.submit())
        await self.step.started()
        await self.enter()

    async def already_finished(self):
        self.step.let_end()
        await self._enter_and_complete(self.step.run)

    async def by_canceled_other_task(self):
        await self.enter()
        task = self.spawn(self.submit())
        await self.step.started()
        task.cancel()

    async def by_concurrent_block(self):
        await self.enter()
        self.spawn(self._submit_under_other_lock())

    async def delegated_to_task_of_earlier_block(self):
        jobs = asyncio.Queue()
        async with self.client.lock(self.name):
            self.spawn(self._consume(jobs))
        await self.enter(lambda: jobs.put_nowait(self.step.run))

    async def queued_by_other_task_behind_older_job(self):
        self.pool.submit(self.blocker.run)
        await self.blocker.started()
        await self.enter()
        self.pool.submit(self.step.run)

    async def queued_by_block_behind_older_job(self):
        self.pool.submit(self.blocker.run)
        await self.blocker.started()
        await self.enter(lambda: self.pool.submit(self.step.run))

    async def queued_by_block_behind_own_job(self):
        await self.enter(lambda: [self.pool.submit(each.run) for each in (self.blocker, self.step)])

    async def by_block_and_awaited_by_other_task(self):
        jobs = []

        async def inside():
            jobs.append(self.pool.submit(self.step.run))
            await asyncio.wrap_future(jobs[0])

        await self.enter(inside)
        self.spawn(asyncio.wrap_future(jobs[0]))

    async def by_subtask_with_empty_context(self):
        await self.enter(lambda: contextvars.Context().run(self.spawn, self.submit()))

    async def by_block_that_other_task_entered(self):
        await self.enter(lambda: self.spawn(self.submit()), entering=asyncio.ensure_future)
        # The client can cancel only the task that has entered the block.
        self.spawn(self.lock.lost.wait()).add_done_callback(lambda _: self.may_return.set())

    async def by_nested_block(self):
        await self.enter(self._submit_under_other_lock)

    async def by_nested_block_that_ended(self):
        has_ended = asyncio.Event()

        async def inside():
            async with self.client.lock(f"{self.name}/inner"):
                self.spawn(self.submit())
            has_ended.set()

        await self.enter(inside)
        await has_ended.wait()

    async def by_job_of_block(self):
        await self.enter(lambda: self.pool.submit(self.pool.submit, self.step.run))


class Observer:
    """Tells whether a lock waits without measuring time: it either passes on, or the client says what it waits for."""

    def __init__(self, operator, clock, caplog):
        self._operator = operator
        self._clock = clock
        self._caplog = caplog

    def is_held(self, lock):
        return lock.token in [holder["token"] for holder in self._operator.holders(lock.name)]

    async def waits(self, lock):
        return await self._is_held_at(lock, f"the release of lock {lock.name!r} waits for")

    async def waits_beyond_deadline(self, lock):
        for _ in range(2):
            await self._next_heartbeat(lock, after=350)
        return await self.waits_for_own_work(lock)

    async def is_renewed(self, lock):
        if not lock._claim.needs_lease():
            return False
        for _ in range(3):
            await self._next_heartbeat(lock, after=250)
        return self.is_held(lock)

    async def waits_for_own_work(self, lock):
        await self._is_held_at(lock, f"the work of {lock.name!r} has not stopped")
        await self._next_heartbeat(lock, after=200)
        return self.is_held(lock)

    async def passes_on(self, lock):
        await until_async(lambda: not self.is_held(lock))

    async def _next_heartbeat(self, lock, *, after):
        self._clock.advance(after)
        await until_async(lambda: lock._claim.lease.deadline > holdfast.now() + 500 or not self.is_held(lock))

    async def _is_held_at(self, lock, message):
        await until_async(lambda: message in self._caplog.text or not self.is_held(lock))
        return self.is_held(lock)


@pytest.fixture
def observer(operator, clock, caplog, monkeypatch):
    monkeypatch.setattr("holdfast._leases.claim._WITHDRAWAL_GRACE", 0)
    monkeypatch.setattr("holdfast._leases.tracking.leftover._WARN_AFTER", 0)
    monkeypatch.setattr("holdfast._base.clock.CLOCK_CHECK_INTERVAL", 0.02)
    return Observer(operator, clock, caplog)


@pytest.mark.parametrize(("run", "kind", "way", "stop", "delegates_work", "expected"), list(parameters()))
def test_table(url, name, tmp_path, operator, clock, observer, run, kind, way, stop, delegates_work, expected):
    def stop_block(scene):
        if stop == "close":
            scene.spawn(scene.client.close())
        elif stop == "revocation":
            operator.send("revoke", name)
            clock.advance(300)
        elif stop == "return":
            scene.may_return.set()
        else:
            scene.block.cancel()

    async def watch(scene):
        if way == "by_block" and kind in ("anyio", "starlette"):
            # Since 4.17, AnyIO itself keeps a canceled block open until its thread has ended, so nothing is logged.
            await scene.lock.lost.wait()
        elif not await observer.waits(scene.lock):
            return "passes on"
        scene.blocker.let_end()
        await scene.step.started()
        if not observer.is_held(scene.lock):
            return "passes on"
        if stop == "handover" and await observer.waits_beyond_deadline(scene.lock):
            return "waits beyond the deadline"
        if stop in ("close", "cancellation") and await observer.is_renewed(scene.lock):
            return "waits beyond the deadline"
        return "waits"

    async def main():
        client = holdfast.AsyncClient(url, ttl=600, timeout=3600, delegates_work=delegates_work)
        scene = Scene(client, name, tmp_path, kind=kind, is_partition=stop == "handover")
        async with contextlib.aclosing(scene):
            await getattr(scene, way)()
            if not way.startswith("queued"):
                await scene.step.started()
            stop_block(scene)
            assert await watch(scene) == expected
            scene.step.let_end()
            await observer.passes_on(scene.lock)

    run(main())


async def test_closing_waits_for_the_job_of_a_canceled_block_without_a_limit(url, name, tmp_path, observer):
    client = holdfast.AsyncClient(url, ttl=600, timeout=300)
    async with contextlib.aclosing(Scene(client, name, tmp_path, kind="to_thread")) as scene:
        await scene.by_block()
        await scene.step.started()
        closing = scene.spawn(client.close())
        assert await observer.waits(scene.lock)
        assert await observer.is_renewed(scene.lock)
        await until_async(lambda: client._process.has_reported_wait)
        assert not closing.done()
        scene.step.let_end()
        await closing
        assert not observer.is_held(scene.lock)


async def test_a_canceled_block_is_not_renewed_for_an_idle_thread(
    async_client, clock, name, tmp_path, observer, caplog
):
    tasks = queue.Queue()

    def write():
        while task := tasks.get():
            scene.lock.check()
            task()

    async with contextlib.aclosing(Scene(async_client, name, tmp_path, kind=None)) as scene:
        tasks.put(scene.step.run)
        try:
            await scene.enter(threading.Thread(target=write).start)
            await scene.step.started()
            scene.block.cancel()
            assert await observer.waits(scene.lock)
            assert await observer.is_renewed(scene.lock)
            scene.step.let_end()
            await until_async(lambda: clock.advance(10) or "was left to expire" in caplog.text)
        finally:
            tasks.put(None)


async def test_a_job_that_is_submitted_after_the_block_delays_nothing(async_client, clock, name, tmp_path, observer):
    async with contextlib.aclosing(Scene(async_client, name, tmp_path, kind="submit")) as scene:
        await scene.by_block()
        await scene.step.started()
        scene.spawn(async_client.close())
        assert await observer.waits(scene.lock)
        later = scene.pool.submit(scene.blocker.run)
        scene.step.let_end()
        await observer.passes_on(scene.lock)
        assert not later.done()


async def test_a_job_that_never_runs_delays_nothing(async_client, clock, name, tmp_path, observer):
    limiter = anyio.CapacityLimiter(1)

    async def inside():
        scene.pool.shutdown()
        with pytest.raises(RuntimeError):
            scene.pool.submit(print)
        await run_sync(print, limiter=limiter)

    async with limiter, contextlib.aclosing(Scene(async_client, name, tmp_path, kind="anyio")) as scene:
        await scene.enter(inside)
        scene.spawn(async_client.close())
        assert not await observer.waits(scene.lock)


async def test_the_sentinel_of_a_custom_executor_is_no_job(async_client, clock, name, tmp_path, observer):
    arguments = dict.fromkeys(inspect.signature(_WorkItem).parameters)
    assert _WorkItem(**arguments).future is None
    async with contextlib.aclosing(Scene(async_client, name, tmp_path, kind=None)) as scene:
        await scene.enter(lambda: _WorkItem(**arguments))
        scene.spawn(async_client.close())
        assert not await observer.waits(scene.lock)


@pytest.mark.parametrize("is_terminated", [False, True])
@pytest.mark.parametrize(("method", "chunksize"), [("map_async", None), ("imap", 1), ("imap_unordered", 2)])
async def test_a_release_waits_for_a_whole_multiprocessing_map(
    async_client, name, tmp_path, observer, is_terminated, method, chunksize
):
    with ThreadPool(1) as pool:
        async with contextlib.aclosing(Scene(async_client, name, tmp_path, kind=None)) as scene:
            scene.blocker.let_end()
            await scene.enter(lambda: [getattr(pool, method)(Step.run, [scene.blocker, scene.step], chunksize)])
            await scene.step.started()
            if is_terminated:
                pool.terminate()
            scene.spawn(async_client.close())
            assert await observer.waits(scene.lock)
            scene.step.let_end()
            await observer.passes_on(scene.lock)


async def test_an_idle_multiprocessing_pool_delays_nothing(async_client, name, tmp_path, observer):
    results = []

    def inside():
        pool.map(holdfast.AsyncLock.check, [scene.lock])
        pool.apply(scene.lock.check)
        pool.map_async(print, [])
        assert list(pool.imap(holdfast.AsyncLock.check, [scene.lock])) == [None]
        pool.imap_unordered(print, [])
        pool.imap(int, ["x"])
        with pytest.raises(ValueError, match="Chunksize"):
            pool.imap(print, [], 0)
        pool.starmap_async(pow, [(2, 3)], 1, results.append).wait()
        pool.apply_async(func=int, args=["x"], error_callback=lambda error: results.append(type(error))).wait()
        with pytest.raises(TypeError):
            pool.map_async(print, None)

    with ThreadPool(1) as pool:
        async with contextlib.aclosing(Scene(async_client, name, tmp_path, kind=None)) as scene:
            await scene.enter(inside)
            assert results == [[8], ValueError]
            scene.spawn(async_client.close())
            assert not await observer.waits(scene.lock)


async def test_a_rebalance_waits_for_a_job_until_a_revocation(url, name, tmp_path, operator, clock, observer):
    step = Step(tmp_path / "step")
    locks = []

    async def work(lock):
        locks.append(lock)
        await asyncio.to_thread(step.run)

    def hung_partitions():
        return [each for worker in operator.get(f"/v1/partitions/{name}")["workers"] for each in worker["hung"]]

    async with holdfast.AsyncClient(url, ttl=600, timeout=3600) as client:
        first = asyncio.create_task(client.partitions(name, 2, work))
        await until_async(lambda: len(locks) == 2)
        second = asyncio.create_task(client.partitions(name, 2, lambda lock: lock.lost.wait()))
        try:
            [moving] = await until_async(lambda: [lock for lock in locks if lock.lost.is_set()])
            assert await observer.waits(moving)
            assert await observer.waits_beyond_deadline(moving)
            # Breaking the lock is a revocation that does not wait for the node's clock.
            operator.send("break", moving.name)
            await until_async(lambda: moving._claim.lease.deadline <= holdfast.now())
            clock.advance(1)
            assert await until_async(hung_partitions) == [str(moving.partition)]
        finally:
            step.let_end()
    await asyncio.gather(first, second)


@pytest.mark.release
async def test_a_handover_waits_for_a_thread_only_until_it_is_idle(url, name, tmp_path, clock, observer):
    tasks = queue.Queue()

    def write():
        while task := tasks.get():
            scene.lock.check()
            task()

    def has_passed_on_after_heartbeat():
        if scene.lock._claim.lease.deadline > holdfast.now() + 500:
            clock.advance(350)
        return not observer.is_held(scene.lock)

    client = holdfast.AsyncClient(url, ttl=600, timeout=3600)
    async with contextlib.aclosing(Scene(client, name, tmp_path, kind=None, is_partition=True)) as scene:
        tasks.put(scene.step.run)
        try:
            await scene.enter(threading.Thread(target=write).start)
            await scene.step.started()
            scene.block.cancel()
            assert await observer.waits(scene.lock)
            assert await observer.waits_beyond_deadline(scene.lock)
            scene.step.let_end()
            await until_async(has_passed_on_after_heartbeat)
        finally:
            tasks.put(None)


async def test_a_handover_waits_for_the_job_of_an_earlier_call(async_client, clock, name, tmp_path, observer):
    step = Step(tmp_path / "step")
    locks = []

    async def work(lock):
        locks.append(lock)
        if len(locks) == 1:
            await asyncio.gather(asyncio.to_thread(step.run), asyncio.to_thread(int, "not a number"))
        await lock.lost.wait()

    worker = asyncio.create_task(async_client.partitions(name, 1, work, retry_delay=0.01))
    await until_async(lambda: len(locks) == 2)
    worker.cancel()
    waits = await observer.waits_for_own_work(locks[1])
    step.let_end()
    await asyncio.wait([worker])
    assert waits
    assert not observer.is_held(locks[1])


@pytest.mark.parametrize(
    ("target", "replacement"),
    [
        ("ProcessPoolExecutor", "mock"),
        ("ProcessPoolExecutor", "threads"),
        ("ProcessPoolExecutor", "function"),
        ("process.ProcessPoolExecutor", "mock"),
        ("ThreadPoolExecutor", "mock"),
    ],
)
def test_a_pool_that_is_mocked_around_the_first_client_does_not_affect_later_pools(url, target, replacement):
    result = run_python(PROGRAMS / "mocked_pool.py", url, f"concurrent.futures.{target}", replacement)
    assert (result.stdout, result.stderr) == ("True\n", "")
