"""Under `uninterrupted`, a lock outlasts each kind of work, in each way in which a block can be stopped."""

import asyncio
import contextlib
import multiprocessing
from concurrent.futures import ProcessPoolExecutor

import anyio.to_thread
import pytest
from asgiref.sync import async_to_sync, sync_to_async

import holdfast
from support.steps import Step
from support.waiting import TIMEOUT, in_thread, until, until_async

release = pytest.mark.release

TTL = 600
# CI runs only a subprocess, for which the thread tracking cannot hide a defect.
POOLED_KINDS = ["to_thread", "to_thread without check", "anyio", "asgiref", "async_to_sync", "process pool"]


class Holder:
    """A client whose work is one step of the given kind."""

    def __init__(self, kind, *, url, step, clock, operator):
        self.client = holdfast.AsyncClient(url, ttl=TTL, timeout=10 * TTL)
        self.step = step
        self.lock = None
        self.has_left = False
        self._kind = kind
        self._clock = clock
        self._operator = operator

    def run(self, scenario):
        async def main():
            try:
                await scenario()
            finally:
                self.step.let_end()

        self.run_loop(main)

    def run_loop(self, main):
        if self._kind == "async_to_sync":
            async_to_sync(main)()
        else:
            asyncio.run(main())

    async def start(self, coroutine):
        task = asyncio.create_task(coroutine)
        await self.step.started()
        return task

    async def block(self, name, **options):
        with contextlib.suppress(holdfast.LockLost, holdfast.ClientClosed):
            async with self.client.lock(name, **options) as lock:
                await self.work(lock)

    async def work(self, lock):
        self.lock = lock
        try:
            await holdfast.uninterrupted(self._run_step())
            await asyncio.Event().wait()
        finally:
            self.has_left = True

    def has_grant(self):
        return self.lock.token in [holder["token"] for holder in self._operator.holders(self.lock.name)]

    async def outlast_ttl(self):
        lease = self.lock._claim.lease
        for _ in range(3):
            self._clock.advance(TTL * 0.4)
            await until_async(lambda: self.has_left or lease.deadline > holdfast.now() + TTL * 0.9)

    async def assert_handover_follows_step(self):
        for _ in range(50):
            await asyncio.sleep(0)
        assert not self.has_left
        assert self.has_grant()
        await self.end_step()

    async def end_step(self):
        self.step.let_end()
        await until_async(lambda: self.has_left)
        if self._kind == "async_to_sync":
            # The calling thread has used the lock and does not end, so the tracking waits for it until the deadline.
            self._clock.advance(3 * TTL)
        else:
            await until_async(lambda: not self.has_grant())

    def _check_and_run(self):
        self.lock.check()
        self.step.run()

    async def _run_step(self):
        match self._kind:
            case "to_thread":
                await asyncio.to_thread(self._check_and_run)
            case "to_thread without check":
                await asyncio.to_thread(self.step.run)
            case "anyio":
                await anyio.to_thread.run_sync(self._check_and_run)
            case "asgiref" | "async_to_sync":
                await sync_to_async(self._check_and_run)()
            case "process pool":
                pool = ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
                job = pool.submit(self.step.run)
                try:
                    await asyncio.wrap_future(job)
                finally:
                    pool.shutdown(wait=False)
            case "subprocess":
                process = await asyncio.create_subprocess_exec(*self.step.command())
                await process.wait()


@pytest.fixture(params=["subprocess", *(pytest.param(kind, marks=release) for kind in POOLED_KINDS)])
def holder(request, url, tmp_path, clock, operator):
    clock.start()
    holder = Holder(request.param, url=url, step=Step(tmp_path / "step"), clock=clock, operator=operator)
    yield holder
    holder.step.let_end()
    asyncio.run(asyncio.wait_for(holder.client.close(), TIMEOUT))


@release
def test_a_rebalance_waits_beyond_the_ttl(holder, client, name):
    async def work(lock):
        await (holder.work(lock) if lock.partition == 1 else lock.lost.wait())

    async def scenario():
        await holder.start(holder.client.partitions(name, 2, work))
        client.partitions(name, 2, lambda lock: lock.lost.wait())
        assert await holder.lock.lost.wait(TIMEOUT)
        await holder.outlast_ttl()
        await holder.assert_handover_follows_step()

    holder.run(scenario)


@release
def test_a_canceled_worker_waits_beyond_the_ttl(holder, name):
    async def scenario():
        worker = await holder.start(holder.client.partitions(name, 1, holder.work))
        worker.cancel()
        await holder.outlast_ttl()
        await holder.assert_handover_follows_step()

    holder.run(scenario)


def test_close_waits_beyond_the_ttl(holder, name):
    async def scenario():
        await holder.start(holder.block(name))
        closing = asyncio.create_task(holder.client.close())
        await holder.outlast_ttl()
        await holder.assert_handover_follows_step()
        await closing

    holder.run(scenario)


def test_a_timeout_waits_beyond_the_ttl(holder, name):
    """A web server cancels its handler in the same way when a client disconnects."""

    async def scenario():
        block = await holder.start(holder.block(name))
        timed = asyncio.create_task(asyncio.wait_for(block, 0))
        await holder.outlast_ttl()
        await holder.assert_handover_follows_step()
        with pytest.raises(asyncio.TimeoutError):
            await timed

    holder.run(scenario)


def test_a_revocation_waits_within_the_lease(holder, name, operator, clock):
    async def scenario():
        await holder.start(holder.block(name))
        operator.send("revoke", name)
        clock.advance(TTL / 2)
        assert await holder.lock.lost.wait(TIMEOUT)
        await holder.assert_handover_follows_step()

    holder.run(scenario)


@release
@pytest.mark.parametrize("is_revoked", [False, True])
@pytest.mark.parametrize("lock_delay", [0, 60])
def test_beyond_the_grant_only_the_lock_delay_and_the_token_protect(
    holder, client, name, operator, clock, is_revoked, lock_delay
):
    async def scenario():
        await holder.start(holder.block(name, ttl=6, lock_delay=lock_delay))
        if is_revoked:
            operator.send("revoke", name)
        else:
            clock.advance(7)
        await until_async(lambda: not holder.has_grant())
        if lock_delay:
            with pytest.raises(holdfast.LockBusy):
                client.acquire(name, wait=0)
        else:
            with client.try_lock(name) as successor:
                assert successor.token > holder.lock.token
        assert not holder.has_left
        await holder.end_step()

    holder.run(scenario)


@release
@pytest.mark.parametrize("holder", POOLED_KINDS, indirect=True)
def test_the_end_of_the_event_loop_leaves_the_step_to_the_tracking(holder, name):
    async def main():
        await holder.start(holder.client.partitions(name, 1, holder.work))

    loop = in_thread(holder.run_loop, main)
    request = until(lambda: holder.lock)._claim
    until(request.must_stop)
    deadline = request.lease.deadline
    until(lambda: request.lease.deadline > deadline)
    assert holder.has_grant()
    asyncio.run(holder.end_step())
    loop.result(TIMEOUT)
