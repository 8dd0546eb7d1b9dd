"""Which threads a partition takes for idle."""

import functools
import queue
import threading
from unittest import mock

import pytest

from holdfast._leases.states import ProtocolState
from holdfast._leases.tracking.idle_threads import IdleTimer
from holdfast._leases.tracking.leftover import Leftover
from holdfast._recipes.partitions import PartitionClaim
from support.waiting import until


@pytest.fixture
def tasks():
    return queue.Queue()


def traced(function):
    @functools.wraps(function)
    def call(*args):
        return function(*args)

    return call


@pytest.fixture(params=["plain", "traced thread", "traced target", "traced subclass"])
def writer(request, tasks):
    def write(*_):
        while task := tasks.get():
            task()
            tasks.task_done()

    class Writer(threading.Thread):
        run = write

    thread = {
        "plain": threading.Thread(target=write),
        "traced thread": threading.Thread(target=functools.partial(write)),
        "traced target": threading.Thread(target=traced(write)),
        "traced subclass": Writer(),
    }[request.param]
    if request.param != "plain":
        thread.run = traced(thread.run)
    thread.daemon = True
    thread.start()
    wait_for_reader(tasks)
    yield thread
    tasks.put(None)


def wait_for_reader(items):
    until(lambda: items.not_empty._waiters)


def idle_time_after_a_minute(clock, threads, meanwhile=lambda: None):
    timer = IdleTimer()
    timer.measure(threads)
    meanwhile()
    clock.advance(60)
    return timer.measure(threads)


def test_a_thread_that_waits_for_its_next_task_is_idle(clock, writer):
    assert idle_time_after_a_minute(clock, [writer]) == pytest.approx(60)


def test_a_thread_that_has_taken_a_task_meanwhile_is_not_idle(clock, writer, tasks):
    def complete_task():
        tasks.put(lambda: None)
        tasks.join()
        wait_for_reader(tasks)

    assert idle_time_after_a_minute(clock, [writer], complete_task) == 0


def test_a_thread_whose_task_waits_for_a_connection_is_not_idle(clock, writer, tasks):
    connections = queue.LifoQueue()
    tasks.put(lambda: connections.get().upper())
    wait_for_reader(connections)
    assert idle_time_after_a_minute(clock, [writer]) == 0
    connections.put("connection")


def test_a_thread_is_not_idle_beside_busy_work(clock, writer):
    assert idle_time_after_a_minute(clock, [writer, threading.current_thread()]) == 0


def test_a_partition_keeps_an_idle_thread_until_its_handover_is_due(clock, writer):
    claim = PartitionClaim(mock.Mock(listener=None), "shard", {"ttlMs": 30_000}, wait=0, timeout=1)
    claim.has_returned = claim.is_moving = True
    claim.own_work = Leftover(frozenset([writer]))
    claim.protocol_state = ProtocolState.HOLDING
    claim.forget_idle_threads()
    clock.advance(20)
    claim.forget_idle_threads()
    assert claim.own_work.is_running()

    claim.protocol_state = ProtocolState.ENDED
    claim.forget_idle_threads()
    assert claim.has_work_ended()
