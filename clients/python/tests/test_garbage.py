"""The client frees what incomplete work has abandoned, and pauses the process no more often than it must."""

import asyncio
import contextlib
import threading
import weakref
from datetime import UTC, datetime, timedelta
from unittest import mock

import pytest

import holdfast
from holdfast._leases.garbage import GarbageCollector
from support.waiting import TIMEOUT, until, until_async, wait_for_collections

KINDS = ["partitions", "once", *(pytest.param(kind, marks=pytest.mark.release) for kind in ("schedule", "lead"))]


class Session:
    """Like a database session, it is part of a reference cycle."""

    def __init__(self):
        self.cycle = self


class FailingWork:
    """Its first call raises while a local variable refers to a session."""

    def __init__(self):
        self._has_failed = False
        self.freed = threading.Event()

    def __call__(self, _lock):
        if not self._has_failed:
            self._has_failed = True
            session = Session()
            weakref.finalize(session, self.freed.set)
            raise KeyError


@pytest.fixture
def work(only_client_collects):
    return FailingWork()


def ignore(_error):
    """Without a handler, pytest would keep the logged exception alive."""


def start(client, kind, name, work):
    if kind == "once":
        return client.once(name, "only", work)
    if kind == "lead":
        return client.lead(name, work, on_error=ignore)
    if kind == "partitions":
        return client.partitions(name, 1, work, on_error=ignore, retry_delay=600)
    due = datetime.now(UTC) - timedelta(minutes=1)
    return client.schedule(name, f"{due.minute} {due.hour} * * *", work, on_error=ignore, catch_up=3600, max_attempts=1)


@pytest.mark.parametrize("kind", KINDS)
def test_the_session_of_failed_work_is_freed(work, client, name, kind):
    with contextlib.suppress(KeyError):
        start(client, kind, name, work)
    assert work.freed.wait(TIMEOUT)


@pytest.mark.parametrize("kind", KINDS)
async def test_the_session_of_failed_asyncio_work_is_freed(work, async_client, name, kind):
    async def run():
        with contextlib.suppress(KeyError):
            await start(async_client, kind, name, work)

    task = asyncio.create_task(run())
    await until_async(work.freed.is_set)
    await async_client.close()
    await task


@pytest.mark.release
def test_the_session_is_freed_after_a_handler_that_outlasts_the_first_collection(work, client, name):
    def on_error(_error):
        until(lambda: holdfast._leases.claim.collector._collected_at > 0)
        wait_for_collections()

    client.partitions(name, 1, work, on_error=on_error, retry_delay=600)
    assert work.freed.wait(TIMEOUT)


def test_complete_work_and_a_failed_block_cause_no_collection_but_a_stopped_worker_does(client, name, gate):
    def consume(lock):
        gate.set()
        lock.lost.wait()

    collect_soon = holdfast._leases.claim.collector.collect_soon
    client.once(name, "only", lambda _lock: None)
    client.once(name, "only", lambda _lock: None)
    client.lead(name, lambda _lock: None)
    with pytest.raises(KeyError), client.lock(name):
        raise KeyError
    with client.partitions(name, 1, consume):
        assert gate.wait(TIMEOUT)
        assert not collect_soon.called
    until(lambda: collect_soon.called)


@pytest.fixture
def gc(monkeypatch):
    gc = mock.Mock()
    gc.get_threshold.return_value = (700, 10, 10)
    monkeypatch.setattr("holdfast._leases.garbage.gc", gc)
    monkeypatch.setattr("holdfast._leases.garbage._UNWIND_TIME", 0.001)
    return gc


def test_garbage_is_collected_after_eight_replaced_threads(gc):
    collector = GarbageCollector()
    counts = []
    for _ in range(9):
        collector.count_replaced_thread()
        wait_for_collections()
        counts.append(gc.collect.call_count)
    assert counts == [0] * 7 + [1, 1]


def test_the_requests_of_one_minute_share_a_collection_at_its_end(gc, clock, monkeypatch):
    sleep = mock.Mock()
    monkeypatch.setattr("holdfast._leases.garbage.time", mock.Mock(sleep=sleep))
    collector = GarbageCollector()
    collector.collect_soon()
    wait_for_collections()
    clock.advance(59)
    for _ in range(10):
        collector.collect_soon()
    until(lambda: sleep.call_count > 100)
    assert gc.collect.call_count == 1
    clock.advance(2)
    wait_for_collections()
    assert gc.collect.call_count == 2


@pytest.mark.parametrize(("function", "result"), [("isenabled", False), ("get_threshold", (0, 10, 10))])
def test_an_application_can_turn_off_pending_and_later_collections(gc, clock, function, result):
    collector = GarbageCollector()
    collector.collect_soon()
    wait_for_collections()
    collector.collect_soon()
    getattr(gc, function).return_value = result
    clock.advance(61)
    wait_for_collections()
    collector.collect_soon()
    wait_for_collections()
    assert gc.collect.call_count == 1
