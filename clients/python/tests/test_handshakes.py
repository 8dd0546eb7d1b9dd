"""A slow endpoint gets few handshakes, and that limit delays no call that could do without one."""

import math
import threading
from types import SimpleNamespace

import pytest

import holdfast
from holdfast._base.cancellation import Cancellation
from holdfast._connections.dialer import Dialer, WaitingCall
from holdfast._leases.claim import open_claims
from support.stubs import Request
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock")

NEW = SimpleNamespace(has_completed_call=False)
FREED = SimpleNamespace(has_completed_call=True)


def queue_with(count):
    dialer = Dialer()
    for _ in range(count):
        dialer.add(WaitingCall(is_urgent=False, patience=2, until=math.inf))
    return dialer


def connect_all(dialer, clock, duration_of, *, round_trip=0.001, freed_per_round=0):
    """Returns the number of handshakes in each round."""
    rounds = []
    while handshakes := list(iter(dialer.begin_handshake, None)):
        rounds.append(len(handshakes))
        clock.advance(duration_of(len(handshakes)))
        for _ in range(freed_per_round):
            dialer.offer(FREED)
        for handshake in handshakes:
            handshake.round_trip = round_trip
            dialer.end_handshake(handshake, has_succeeded=True)
            dialer.offer(NEW)
    return rounds


def test_a_thousand_waiters_reconnect_over_a_slow_network_in_nine_rounds(clock):
    dialer = queue_with(1000)
    assert connect_all(dialer, clock, lambda _count: 0.2) == [4, 8, 16, 32, 64, 128, 256, 256, 236]
    for call in queue_with(5).calls:
        dialer.add(call)
    assert connect_all(dialer, clock, lambda _count: 0.2) == [4, 1]


def test_the_limit_stays_low_if_handshakes_delay_each_other(clock):
    assert max(connect_all(queue_with(1000), clock, lambda count: 0.05 * count)) <= 16


@pytest.mark.parametrize(("round_trip", "expected"), [(0.001, [4, 1, 1, 1]), (0.1, [4, 8, 16, 32])])
def test_while_calls_complete_only_a_slow_network_justifies_concurrent_handshakes(clock, round_trip, expected):
    rounds = connect_all(queue_with(100), clock, lambda _count: 0.2, round_trip=round_trip, freed_per_round=2)
    assert rounds[:4] == expected


def test_an_idle_queue_forgets_its_round_trip(clock):
    dialer = queue_with(4)
    connect_all(dialer, clock, lambda _count: 0.01, round_trip=0.001)
    for call in queue_with(100).calls:
        dialer.add(call)
    assert connect_all(dialer, clock, lambda _count: 0.2, round_trip=0.1, freed_per_round=2)[:3] == [4, 8, 16]


def test_the_calls_of_a_stalled_queue_wake_up_one_after_the_other(clock):
    dialer = queue_with(400)
    dialer.begin_handshake()
    clock.advance(0.9)
    first, second, hurried, *_ = dialer.calls
    hurried.until = holdfast.now() + 3
    assert [dialer.next_check(call) for call in (first, second, hurried)] == pytest.approx([0.1, 10, 1.5])
    dialer.remove(first)
    assert [call for call in dialer.calls if call.woken.is_set()] == [second]
    assert dialer.next_check(second) == pytest.approx(0.1)


def test_only_its_deadline_ends_the_wait_of_a_call_in_a_moving_queue(clock):
    dialer = queue_with(2)
    call = WaitingCall(is_urgent=False, patience=2, until=holdfast.now() + 4)
    dialer.add(call)
    waits = []
    for _ in range(3):
        waits.append(dialer.deadline_of(call) - call.arrived_at)
        clock.advance(1.5)
        dialer.offer(NEW)
    assert waits == pytest.approx([2, 3.5, 4])


def test_a_moving_queue_does_not_keep_a_renewal_from_the_next_endpoint(clock):
    dialer = queue_with(1)
    call = WaitingCall(is_urgent=True, patience=2, until=math.inf)
    dialer.add(call)
    clock.advance(1.5)
    dialer.offer(NEW)
    assert dialer.deadline_of(call) == call.arrived_at + 2


@pytest.mark.parametrize(("stalled_for", "left"), [(0.1, 8), (1, 0)])
def test_a_failed_handshake_ends_only_one_call_of_a_moving_queue(clock, stalled_for, left):
    dialer = queue_with(10)
    dialer.offer(NEW)
    clock.advance(stalled_for)
    dialer.fail_calls(ConnectionResetError())
    assert len(dialer.calls) == left


def pool_of(client):
    return client._process.transport.router.current


def start_queued_calls(client, count):
    calls = [in_thread(client.leader, "a") for _ in range(count)]
    until(lambda: len(pool_of(client)._ordinary_dialer.calls) == count)
    return calls


@pytest.fixture
def hang(gate):
    def hang(_port):
        gate.wait()
        raise ConnectionRefusedError

    return hang


def test_the_queue_learns_the_round_trip_from_the_tcp_handshake(serve, clock, on_connect):
    on_connect(lambda _port: clock.advance(0.125))
    with holdfast.Client(serve(Request.succeed).url) as client:
        client.leader("a")
        assert pool_of(client)._ordinary_dialer._round_trip == pytest.approx(0.125)


@pytest.mark.parametrize(("status", "expected"), [(200, True), (202, False)])
def test_only_a_result_counts_as_a_completed_call(serve, status, expected):
    node = serve(lambda request: request.respond(status, b'{"lock": "a", "holders": []}'))
    with holdfast.Client(node.url) as client:
        client.leader("a")
        [connection] = pool_of(client)._idle.take_all()
        connection.close()
    assert connection.has_completed_call is expected


def test_a_call_that_was_woken_without_a_connection_sleeps_again(serve, on_connect, hang):
    on_connect(hang)
    call = WaitingCall(is_urgent=False, patience=2, until=math.inf)
    with holdfast.Client(serve(Request.succeed).url) as client, pool_of(client).queued(call):
        call.woken.set()
        assert pool_of(client).wait(call, Cancellation(), timeout=0) is None
        assert not call.woken.is_set()


def test_hung_handshakes_make_room_for_one_connection_that_serves_all_calls(serve, clock, on_connect, hang):
    may_connect = threading.Semaphore(0)
    ports = on_connect(lambda port: may_connect.acquire(blocking=False) or hang(port))
    node = serve(Request.succeed)
    with holdfast.Client(node.url) as client:
        calls = start_queued_calls(client, 20)
        until(lambda: len(ports) >= 4)
        assert len(ports) == 4
        may_connect.release()
        clock.advance(1.5)
        assert [call.result(TIMEOUT) for call in calls] == [None] * 20
    assert len(node.connections) == 1


@pytest.mark.parametrize("patient_calls", [0, 1, 4])
def test_hung_handshakes_do_not_hold_back_the_retry_of_a_call_with_a_short_deadline(clock, patient_calls):
    dialer = queue_with(patient_calls)
    attempt = WaitingCall(is_urgent=False, patience=0.4, until=holdfast.now() + 0.8)
    dialer.add(attempt)
    assert list(iter(dialer.begin_handshake, None))
    clock.advance(0.41)
    dialer.remove(attempt)
    dialer.add(WaitingCall(is_urgent=False, patience=0.25, until=attempt.until))
    assert dialer.needs_attention()
    dialer.drop_overdue()
    assert dialer.begin_handshake()


def test_a_call_with_a_short_deadline_causes_no_more_handshakes_in_a_moving_queue(clock):
    dialer = queue_with(10)
    assert len(list(iter(dialer.begin_handshake, None))) == 4
    clock.advance(0.5)
    dialer.offer(FREED)
    dialer.add(WaitingCall(is_urgent=False, patience=0.25, until=holdfast.now() + 0.25))
    assert not dialer.needs_attention()


@pytest.mark.parametrize("error", [holdfast.Unavailable, holdfast.ClientClosed])
def test_a_hung_handshake_blocks_no_call_beyond_its_deadline_or_cancellation(serve, clock, on_connect, hang, error):
    ports = on_connect(hang)
    with holdfast.Client(serve(Request.succeed).url, timeout=10) as client:
        call = in_thread(client.leader, "a")
        until(lambda: ports)
        if error is holdfast.Unavailable:
            clock.advance(11)
        else:
            client.close()
        assert isinstance(call.exception(TIMEOUT), error)


def test_all_queued_calls_leave_a_dead_node_together(serve, on_connect, in_order, hang, gate):
    dead = serve(Request.succeed)
    ports = on_connect(lambda port: port == dead.port and hang(port))
    with holdfast.Client([dead.url, serve(Request.succeed).url]) as client:
        calls = start_queued_calls(client, 20)
        gate.set()
        assert [call.result(TIMEOUT) for call in calls] == [None] * 20
    assert ports.count(dead.port) <= 4


def test_a_release_does_not_wait_behind_the_handshakes_of_other_calls(client, name, on_connect, hang):
    lock = client.acquire(name)
    pool_of(client).take_idle(reserved=True, idle_after=-math.inf).close()
    ports = on_connect(lambda port: len(ports) <= 4 and hang(port))
    start_queued_calls(client, 8)
    until(lambda: len(ports) == 4)
    began = holdfast.now()
    lock.release()
    assert holdfast.now() == began


class CountingMutex:
    """Counts the threads that hold a mutex or wait for it."""

    def __init__(self, mutex):
        self._mutex = mutex
        self.entries = []
        self.last_holder = None

    def __enter__(self):
        self.entries.append(threading.current_thread())
        self._mutex.acquire()
        self.last_holder = threading.current_thread()

    def __exit__(self, *_):
        self._mutex.release()


def test_other_calls_wait_for_the_mutex_of_a_pool_one_at_a_time(serve):
    with holdfast.Client(serve(Request.succeed).url) as client:
        pool = pool_of(client)
        mutex = pool._mutex
        pool._mutex = CountingMutex(mutex)
        pool._outer_mutex = CountingMutex(pool._outer_mutex)
        with mutex:
            calls = [in_thread(client.leader, "a") for _ in range(10)]
            until(lambda: pool._mutex.entries and 10 in (len(pool._outer_mutex.entries), len(pool._mutex.entries)))
            assert len(pool._mutex.entries) == 1
        assert [call.result(TIMEOUT) for call in calls] == [None] * 10


@pytest.mark.parametrize("has_connection", [True, False])
def test_a_renewal_overtakes_the_calls_that_wait_for_the_mutex_of_its_pool(client, name, clock, has_connection):
    lock = client.acquire(name)
    pool = pool_of(client)
    if not has_connection:
        pool.take_idle(reserved=True, idle_after=-math.inf).close()
    with pool._outer_mutex:
        clock.advance(300)
        until(lambda: lock.remaining() > 300)


def test_a_finalizer_can_use_the_client_while_its_thread_holds_the_mutex_of_a_pool(client, name):
    client.leader(name)
    pool = pool_of(client)
    pool._outer_mutex = CountingMutex(pool._outer_mutex)
    connection = pool.take_idle(reserved=False, idle_after=-math.inf)

    def interrupted_thread():
        with pool._mutex:
            other = in_thread(client.leader, name)
            until(lambda: pool._outer_mutex.last_holder)
            pool.put_back(connection, reserved=False, is_renewal=False)
            assert client.leader(name) is None
        return other.result(TIMEOUT)

    assert in_thread(interrupted_thread).result(TIMEOUT) is None


def test_a_signal_handler_that_interrupts_the_wait_for_the_mutex_of_a_pool_can_wait_for_other_threads(client, name):
    client.leader(name)
    pool = pool_of(client)
    handled = []

    class InterruptedMutex(CountingMutex):
        def __enter__(self):
            if not self.entries and threading.current_thread() is threading.main_thread():
                self.entries.append(threading.current_thread())
                # Like `close()`, which releases the locks in other threads.
                handled.append(in_thread(client.leader, name).result(TIMEOUT))
            super().__enter__()

    connection = pool.take_idle(reserved=False, idle_after=-math.inf)
    pool._mutex = InterruptedMutex(pool._mutex)
    pool.put_back(connection, reserved=False, is_renewal=False)
    assert handled == [None]


def test_only_callers_without_a_lease_or_signals_sleep_longer_in_a_busy_process(client, name, monkeypatch):
    held = client.acquire(name)._claim
    in_thread(client.acquire, name)
    until(lambda: any(each.name == name and each is not held for each in open_claims()))
    [waiting] = [each for each in open_claims() if each.name == name and each is not held]
    assert in_thread(waiting.next_check).result(TIMEOUT) == 0.5
    with monkeypatch.context() as patch:
        patch.setattr("holdfast._leases.activity._running", set(range(200)))
        assert in_thread(waiting.next_check).result(TIMEOUT) == 5
        assert in_thread(held.next_check).result(TIMEOUT) == 0.5
        assert waiting.next_check() == 0.5


def test_wakeups_and_unchanged_responses_do_not_queue_for_the_mutex_of_the_router(client, name):
    client.acquire(name)
    router = client._process.transport.router
    with router._mutex:
        assert in_thread(router.claim_refresh).result(TIMEOUT) is False
        assert in_thread(client.leader, name).result(TIMEOUT) is not None


def test_after_a_202_no_queued_call_takes_the_connection_from_the_next_poll(serve, on_connect, hang):
    held = []
    node = serve(held.append)
    with holdfast.Client(node.url) as client:
        in_thread(client.leader, "a")
        until(lambda: held)
        on_connect(hang)
        start_queued_calls(client, 3)
        held[0].respond(202, b'{"lock": "a", "holders": []}')
        until(lambda: pool_of(client)._idle or len(held) == 2)
        assert len(pool_of(client)._ordinary_dialer.calls) == 3


def test_a_late_response_costs_neither_an_idle_connection_nor_that_of_the_hedge(serve, clock, monkeypatch):
    monkeypatch.setattr("holdfast._calls.transport._RESPONSE_TIMEOUT", 0.05)
    monkeypatch.setattr("holdfast._connections.pool._LATE_RESPONSE_TIMEOUT", TIMEOUT)
    held = []
    node = serve(held.append)
    with holdfast.Client(node.url, timeout=600) as client:
        slow = in_thread(client.leader, "a")
        until(lambda: held)
        node.respond = Request.succeed
        client.leader("a")
        node.respond = held.append
        clock.advance(1)
        until(lambda: len(held) == 2)
        held[0].succeed()
        slow.result(TIMEOUT)
        held[1].succeed()
        until(lambda: len(pool_of(client)._idle) == 3)
        assert node.open_connections == len(node.connections) == 3


def test_a_connection_that_no_call_has_needed_is_closed(serve, clock, on_connect, gate):
    held = []
    node = serve(held.append)
    with holdfast.Client(node.url) as client:
        in_thread(client.leader, "a")
        until(lambda: held)
        node.respond = Request.succeed
        ports = on_connect(lambda _port: gate.wait())
        second = in_thread(client.leader, "a")
        until(lambda: ports)
        held[0].succeed()
        second.result(TIMEOUT)
        gate.set()
        until(lambda: pool_of(client)._unused and len(node.connections) == 2)
        clock.advance(5)
        until(lambda: node.open_connections == 1)
