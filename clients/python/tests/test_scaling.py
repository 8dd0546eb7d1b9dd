"""The work for each block or partition does not grow with their number. The tests count calls instead of time."""

import contextlib
import threading
from unittest import mock

import pytest

from holdfast._base.block_stack import BlockStack
from holdfast._base.cancellation import Cancellation
from holdfast._leases.claim import Claim
from holdfast._leases.tracking.submissions import unfinished_work
from holdfast._recipes.worker import WorkClaim, Worker
from support.waiting import until

pytestmark = pytest.mark.usefixtures("clock", "no_slowness_warnings")


@pytest.fixture
def spy(monkeypatch):
    """A function that returns a growing list with the thread and the object of each call of a method."""

    def record_calls(owner, name):
        original = getattr(owner, name)
        calls = []

        def recorded(subject):
            calls.append((threading.current_thread(), subject))
            return original(subject)

        monkeypatch.setattr(owner, name, recorded)
        return calls

    return record_calls


def of_this_thread(calls):
    return [subject for thread, subject in calls if thread is threading.current_thread()]


def test_entering_a_block_looks_only_at_the_innermost_one(client, name, spy):
    with client.session() as session, contextlib.ExitStack() as blocks:
        for number in range(40):
            blocks.enter_context(session.lock(f"{name}/{number}"))
        calls = spy(Claim, "has_caller_left")
        blocks.enter_context(session.lock(f"{name}/last"))
        names = {claim.name for claim in of_this_thread(calls)}
        assert names <= {"session", f"{name}/39", f"{name}/last"}


def test_a_stack_of_nested_blocks_takes_linear_time():
    is_open = mock.Mock(return_value=True)
    stack = BlockStack()
    for block in range(1000):
        stack = stack.with_block(block, is_open=is_open)
    assert list(stack) == list(reversed(range(1000)))
    assert is_open.call_count < 3000


def test_a_stack_keeps_all_open_blocks_and_few_others_in_whichever_order_they_end(draw):
    stack = BlockStack()
    open_blocks = set()
    for block in range(1000):
        stack = stack.with_block(block, is_open=open_blocks.__contains__)
        open_blocks.add(block)
        assert all(each in stack for each in open_blocks)
        assert len(list(stack)) <= 40
        if len(open_blocks) > 20:
            open_blocks.remove(draw.choice(sorted(open_blocks)))


def test_a_client_forgets_the_locks_of_ended_blocks(client, name):
    for number in range(3):
        with client.lock(f"{name}/{number}"):
            pass
    until(lambda: not client._process._blocks)


def test_a_partition_starts_without_a_look_at_all_the_others(client, name, spy):
    started = []

    def work(lock):
        started.append(lock)
        lock.lost.wait()

    calls = spy(WorkClaim, "has_work_ended")
    counts = []
    start_work = Worker._start_work

    def counting_start(worker, claim):
        before = len(of_this_thread(calls))
        start_work(worker, claim)
        counts.append(len(of_this_thread(calls)) - before)

    with mock.patch.object(Worker, "_start_work", counting_start), client.partitions(name, 50, work):
        until(lambda: len(started) == 50)
    assert sum(counts) <= 2 * 50


@pytest.mark.parametrize("order", [list, reversed])
def test_a_stopping_worker_finds_its_last_work_in_linear_time(client, name, order):
    worker = client._partition_worker(name, 100, {})
    worker.close()
    worker._claims = claims = [mock.Mock(**{"has_work_ended.return_value": False}) for _ in range(100)]
    worker.handover_calls = Cancellation()
    for claim in order(claims):
        assert not worker.handover_calls.is_canceled
        claim.has_work_ended.return_value = True
        worker._leave_if_idle()
    assert worker.handover_calls.is_canceled
    assert sum(claim.has_work_ended.call_count for claim in claims) <= 300


def test_a_worker_forgets_the_calls_that_have_ended(client, name):
    calls = []
    with client.partitions(name, 2, calls.append, retry_delay=0.01) as running:
        until(lambda: len(calls) >= 30)
        assert len(running._worker._claims) < 15


async def test_the_end_of_a_block_does_not_look_at_the_threads_of_the_client(async_client, name):
    async with async_client.lock(name):
        assert [work for work in unfinished_work(users=()) if isinstance(work, threading.Thread) and work.daemon] == []
