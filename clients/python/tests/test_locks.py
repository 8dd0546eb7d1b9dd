"""Locks in the blocking interface. The conformance suite adds the behavior that all clients share."""

import asyncio
import contextlib
import gc
import itertools
import json
import os
import queue
import re
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

import holdfast
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock")


def test_a_holder_has_a_name_and_its_options_reach_the_cluster(client, operator, name):
    name += "/é %2F?#"
    with client.lock(name, ttl=timedelta(minutes=2), max_hold=600, min_hold=300, metadata={"port": 80}) as lock:
        [holder] = operator.holders(name)
        assert (lock.token, lock.mode) == (holder["token"], "exclusive")
        assert 60 < lock.remaining() < 120
        assert not lock.lost
    assert holder["owner"] == f"{socket.gethostname()}:{os.getpid()}"
    assert holder["metadata"] == {"port": 80}
    assert holder["endsInMs"] > 0
    assert lock.remaining() == 0
    assert lock.lost.wait()
    assert [each["mode"] for each in operator.holders(name)] == ["resting"]


def test_a_try_lock_runs_its_block_or_function_only_with_the_lock(client, operator, name):
    @client.try_lock(name)
    def count_holders():
        return len(operator.holders(name))

    assert count_holders() == 1
    operator.acquire(name)
    with pytest.raises(holdfast.LockBusy, match=r"^lock_held: .*catch holdfast\.LockBusy"), client.try_lock(name):
        pytest.fail("the block ran without the lock")
    with pytest.raises(holdfast.LockBusy):
        count_holders()


def test_readers_share_a_lock(client, name, caplog):
    with client.lock(name, shared=True) as one, client.lock(name, shared=True) as two:
        assert one.token != two.token
        assert one.reading_token == two.reading_token
        with pytest.raises(holdfast.LockBusy), client.try_lock(name):
            pass
    assert "waits for lock" not in caplog.text


def test_a_semaphore_has_a_limit(client, name, caplog):
    with client.lock(name, limit=3, permits=2), client.try_lock(name, limit=3) as third:
        assert third.mode == "permits"
        with pytest.raises(holdfast.LockBusy), client.try_lock(name, limit=3):
            pass
        with pytest.raises(holdfast.HoldfastError, match=r"^limit_mismatch"):
            client.acquire(name, limit=4)
    assert "waits for lock" not in caplog.text


def test_a_thread_that_waits_for_its_own_lock_is_warned(client, name, caplog):
    with pytest.raises(holdfast.LockBusy, match=r"^wait_timeout"), client.try_lock(name), client.lock(name, wait=0.1):
        pass
    [warning] = re.findall("waits for lock .*", caplog.text)
    assert re.match(f"waits for lock '{name}', which it already holds: either the call is nested", warning)


def test_the_warning_finds_a_lock_of_a_multi_lock_behind_a_failed_attempt(client, name, caplog):
    with client.lock_all([f"{name}/first", name]):
        with pytest.raises(holdfast.LockBusy), client.try_lock(name):
            pass
        assert "waits for lock" not in caplog.text
        with pytest.raises(holdfast.LockBusy), client.lock(name, wait=0.01):
            pass
    assert "waits for lock" in caplog.text


async def test_coroutines_that_contend_through_the_blocking_client_are_told_to_use_the_other(client, name, caplog):
    async def handle():
        with client.lock(name, wait=0.1):
            await asyncio.sleep(0)

    _, error = await asyncio.gather(handle(), handle(), return_exceptions=True)
    assert isinstance(error, holdfast.LockBusy)
    assert re.search("or a concurrent request took the lock on the same thread.*use AsyncClient", caplog.text)


def test_a_revoked_lock_sets_the_event_in_every_thread_and_passes_on_after_the_block(client, operator, clock, name):
    with pytest.raises(holdfast.LockLost, match="wrong file") as loss, client.lock(name) as lock:
        helper = in_thread(lock.lost.wait)
        operator.send("revoke", name, reason="wrong file")
        clock.advance(300)
        was_notified = helper.result()
        holders_during_work = operator.holders(name)
    assert was_notified
    assert [holder["revoked"] for holder in holders_during_work] == [True]
    assert (loss.value.code, loss.value.ended_by) == ("lock_lost", "revoked")
    assert operator.is_free(name)


def test_a_lock_that_another_caller_released_with_its_token_is_reported_as_lost(client, operator, name):
    lock = client.acquire(name)
    operator.send("release", name, token=lock.token)
    with pytest.raises(holdfast.LockLost) as loss:
        lock.release()
    assert loss.value.ended_by == "released"


@contextlib.contextmanager
def holding_the_gil():
    """The calling thread keeps the GIL until it blocks."""
    interval = sys.getswitchinterval()
    sys.setswitchinterval(600)
    try:
        yield
    finally:
        sys.setswitchinterval(interval)


def test_a_call_that_holds_the_gil_beyond_the_lease_fails_the_next_check(client, clock, name):
    with holding_the_gil(), pytest.raises(holdfast.LockLost) as loss, client.lock(name) as lock:
        clock.advance(600)
        was_lost = lock.lost.is_set()
    assert was_lost
    assert loss.value.ended_by is None


def test_a_block_that_outlasts_its_lease_fails_although_it_never_checks(client, clock, name):
    with holding_the_gil(), pytest.raises(holdfast.LockLost), client.lock(name):
        clock.advance(600)


@pytest.mark.parametrize("method", ["lock_all", "once", "lead", "schedule", "partitions"])
def test_the_event_of_every_form_of_work_reads_the_clock(client, clock, name, method):
    readings = queue.SimpleQueue()

    def work(lock):
        lost = lock.lost
        with holding_the_gil():
            clock.advance(600)
            readings.put(lost.is_set())
        client.close()

    calls = {
        "lock_all": lambda: client.lock_all([name, f"{name}/b"])(lambda: work(client.current_lock()))(),
        "once": lambda: client.once(name, "only", work),
        "lead": lambda: client.lead(name, work),
        "schedule": lambda: client.schedule(name, "@yearly", work, catch_up=timedelta(days=400)),
        "partitions": lambda: client.partitions(name, 1, work),
    }
    with contextlib.suppress(holdfast.LockLost):
        calls[method]()
    assert readings.get(timeout=TIMEOUT)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has CLOCK_BOOTTIME")
def test_a_suspension_beyond_the_lease_fails_the_next_check(client, clock, name, monkeypatch):
    def read_after_suspension(clock_id):
        return clock.read() + (600 if clock_id == time.CLOCK_BOOTTIME else 0)

    with holding_the_gil(), pytest.raises(holdfast.LockLost) as loss, client.lock(name) as lock:
        monkeypatch.setattr(time, "clock_gettime", read_after_suspension)
        was_lost = lock.lost.is_set()
    assert was_lost
    assert loss.value.ended_by is None


def enter_with_interrupt(client, name, step):
    """Raises KeyboardInterrupt at the client's function call with this number. Returns whether the block began."""
    steps = itertools.count()
    has_entered = False

    def trace(frame, _event, _argument):
        # Python ignores an exception in a generator expression that it is discarding.
        is_in_client = frame.f_globals["__name__"].startswith("holdfast") and frame.f_code.co_name != "<genexpr>"
        if is_in_client and not has_entered and next(steps) == step:
            raise KeyboardInterrupt

    previous = sys.gettrace()
    # The finalizers of earlier clients must not get the interrupt.
    gc.disable()
    sys.settrace(trace)
    try:
        with contextlib.suppress(KeyboardInterrupt), client.lock(name, ttl=600, wait=0):
            has_entered = True
    finally:
        sys.settrace(previous)
        gc.enable()
    return has_entered


def test_ctrl_c_leaves_no_request_wherever_it_interrupts_an_acquire(client, operator, name):
    earlier_threads = set(threading.enumerate())
    for step in itertools.count():
        has_entered = enter_with_interrupt(client, name, step)
        for thread in set(threading.enumerate()) - earlier_threads:
            # The request's thread may just be starting another for its handshake, which cannot be joined yet.
            # The thread that expires idle connections does not end while the clock stands still.
            if thread.is_alive() and thread.name != "holdfast idle connections":
                thread.join(TIMEOUT)
        assert operator.is_free(name), step
        if has_entered:
            break
    assert step > 10


def test_a_timeout_states_the_wait_of_the_caller(client, operator, clock, name):
    operator.acquire(name)
    with pytest.raises(holdfast.LockBusy, match=r"^wait_timeout.* 0\.05 seconds"):
        client.acquire(name, wait=0.05)


def test_a_decorated_function_holds_the_lock_during_each_call_in_any_thread(client, operator, name):
    @client.lock(name)
    def work(number):
        assert client.current_lock().token == client.leader(name).token
        return number

    assert work.__name__ == "work"
    assert client.leader(name) is None
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(work, range(2))) == [0, 1]
    assert work(number=2) == 2
    with pytest.raises(RuntimeError):
        client.current_lock()
    assert operator.is_free(name)


@pytest.mark.usefixtures("no_background_calls")
def test_a_lock_is_renewed_when_the_node_says_so(serve, clock):
    def respond(request):
        assert request.headers["Holdfast-Api"] == "7"
        lease = {"lock": "a", "token": 1, "validForMs": 600_000, "renewInMs": 7000}
        request.respond(200, json.dumps(json.loads(request.content) | lease).encode())

    with holdfast.Client(serve(respond).url, ttl=600) as client, client.lock("a") as lock:
        deadline = lock._claim.lease.deadline
        clock.advance(7.5)
        until(lambda: lock._claim.lease.deadline > deadline)
        assert lock._claim.lease.deadline - deadline == pytest.approx(7.5)
