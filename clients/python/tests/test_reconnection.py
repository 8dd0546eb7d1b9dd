"""A holder keeps its lock through a reconnection, even if its process is busy or handshakes are slow."""

import threading
from types import SimpleNamespace

import pytest

import holdfast
from holdfast._base.thread_cache import ThreadCache
from holdfast._connections import connector, readiness
from holdfast._connections.connector import Handshake
from holdfast._leases.states import ProtocolState
from support.pools import break_connections, close_connections, pools_of
from support.stubs import Request, stay_silent
from support.waiting import TIMEOUT, in_thread, until, until_async

pytestmark = pytest.mark.usefixtures("clock", "no_background_calls")

TTL = 600
# The longest call into C that the manual allows.
GIL_HELD = TTL / 20


@pytest.fixture
def keep_gil(clock, monkeypatch, gate):
    """A function that simulates busy work: each wait takes one of its C calls, and new threads do not get to run."""
    wait = readiness._wait
    run = ThreadCache.run

    def wait_for_gil(connected, _timeout, **options):
        clock.advance(GIL_HELD)
        return wait(connected, TIMEOUT, **options)

    def run_later(threads, function, *, name):
        clock.advance(GIL_HELD)
        run(threads, lambda: gate.wait() and function(), name=name)

    def begin():
        monkeypatch.setattr(readiness, "_wait", wait_for_gil)
        monkeypatch.setattr(ThreadCache, "run", run_later)

    return begin


def is_renewed_or_lost(lock, deadline):
    return lock._claim.lease.deadline > deadline or lock.lost.is_set()


@pytest.mark.release
def test_a_busy_holder_renews_its_lock_on_a_new_connection(secure_options, name, clock, keep_gil, gate, on_connect):
    with holdfast.Client(**secure_options, ttl=TTL) as client, client.lock(f"billing/{name}") as lock:
        deadline = lock._claim.lease.deadline
        break_connections(client)
        ports = on_connect(lambda _port: None)
        keep_gil()
        clock.advance(TTL / 3 + 1)
        until(lambda: is_renewed_or_lost(lock, deadline))
        gate.set()
        lock.check()
        assert len(ports) == 1


async def test_a_busy_asyncio_holder_renews_its_lock_on_a_new_connection(url, name, clock, keep_gil, gate):
    async with holdfast.AsyncClient(url, ttl=TTL, timeout=3600) as client, client.lock(name) as lock:
        deadline = lock._claim.lease.deadline
        break_connections(client)
        keep_gil()
        clock.advance(TTL / 3 + 1)
        await until_async(lambda: is_renewed_or_lost(lock, deadline))
        gate.set()
        lock.check()


def test_a_renewal_needs_no_thread_for_an_ip_address_or_the_system_cas(client, name, clock, monkeypatch):
    lock = client.acquire(name)
    credentials = client._process.transport.credentials
    context = credentials.tls_context()
    close_connections(client)
    with monkeypatch.context() as patch:
        patch.delattr(connector, "_Lookup")
        patch.delattr(ThreadCache, "run")
        assert credentials.tls_context(timeout=0) is context
        clock.advance(TTL / 2)
        until(lambda: lock.remaining() > TTL / 2)


def test_a_renewal_reconnects_to_a_host_name_although_no_thread_can_be_started(url, name, clock):
    with holdfast.Client(url.replace("127.0.0.1", "localhost"), ttl=TTL, timeout=600) as client:
        lock = client.acquire(name)
        close_connections(client)
        # No system provides such a stack, so each start fails as it does at a container's limit.
        previous = threading.stack_size(1 << 60)
        try:
            clock.advance(TTL / 2)
            until(lambda: lock.remaining() > TTL / 2 or lock.lost.is_set())
        finally:
            threading.stack_size(previous)
        lock.release()


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_closing_the_client_ends_a_call_that_waits_for_a_response(url, secure_options, name, scheme):
    options = secure_options if scheme == "https" else {"endpoints": url}
    name = f"billing/{name}"
    with holdfast.Client(**options, ttl=TTL) as holder, holder.lock(name):
        waiter = holdfast.Client(**options)
        waiting = in_thread(waiter.acquire, name)
        until(lambda: holder.inspect(name).waiters)
        waiter.close()
        assert isinstance(waiting.exception(TIMEOUT), holdfast.ClientClosed)
        assert not holder.inspect(name).waiters


@pytest.fixture
def slow_handshakes(monkeypatch):
    """The handshakes with the `ports` stay silent until `may_finish` is set. `begun` lists their ports."""
    slow = SimpleNamespace(ports=set(), begun=[], may_finish=threading.Event())
    open_socket = connector.Connector._open

    def open_slowly(dialer, *arguments):
        if dialer.endpoint.port in slow.ports:
            slow.begun.append(dialer.endpoint.port)
            yield slow.may_finish.wait
        return (yield from open_socket(dialer, *arguments))

    monkeypatch.setattr(connector.Connector, "_open", open_slowly)
    yield slow
    slow.may_finish.set()


@pytest.fixture
def gateways(serve, url, in_order):
    return [serve(lambda request: request.forward(url)) for _ in range(3)]


def test_a_renewal_leaves_a_slow_handshake_after_two_seconds_and_lets_it_finish(gateways, name, clock, slow_handshakes):
    slow, healthy, _ = gateways
    with holdfast.Client([slow.url, healthy.url], ttl=TTL, timeout=600) as client, client.lock(name) as lock:
        close_connections(client)
        slow_handshakes.ports.add(slow.port)
        clock.advance(TTL / 2)
        until(lambda: slow_handshakes.begun)
        clock.advance(2)
        until(lambda: lock.remaining() > TTL / 2)
        assert healthy.methods == ["POST"]
        slow_handshakes.may_finish.set()
        until(lambda: len(pools_of(client)[0]._unused) == len(slow_handshakes.begun))


def test_a_renewal_takes_a_freed_connection_during_its_own_handshake(gateways, url, name, clock, slow_handshakes):
    gateway = gateways[0]
    held = []
    with holdfast.Client(gateway.url, ttl=TTL, timeout=600) as client, client.lock(name) as lock:
        close_connections(client)
        gateway.respond = held.append
        read = in_thread(client.leader, "a")
        until(lambda: held)
        gateway.respond = lambda request: request.forward(url)
        slow_handshakes.ports.add(gateway.port)
        deadline = lock._claim.lease.deadline
        clock.advance(TTL / 2)
        until(lambda: slow_handshakes.begun)
        held[0].succeed()
        assert read.result(TIMEOUT) is None
        until(lambda: is_renewed_or_lost(lock, deadline))
        lock.check()


def test_a_release_ends_a_renewal_during_its_handshake_and_uses_that(gateways, name, clock, slow_handshakes):
    with holdfast.Client(gateways[0].url, ttl=TTL, timeout=600) as client:
        lock = client.acquire(name)
        close_connections(client)
        slow_handshakes.ports.add(gateways[0].port)
        clock.advance(TTL / 2)
        until(lambda: slow_handshakes.begun)
        release = in_thread(lock.release)
        until(lambda: lock._claim.protocol_state is ProtocolState.RELEASING)
        slow_handshakes.may_finish.set()
        release.result(TIMEOUT)
    assert len(slow_handshakes.begun) == 1


def test_a_call_returns_to_a_handshake_that_has_finished_since_it_left(serve, clock, in_order, slow_handshakes):
    slow, frozen, other = serve(Request.succeed), serve(stay_silent), serve(Request.succeed)
    slow_handshakes.ports.add(slow.port)
    with holdfast.Client([slow.url, frozen.url, other.url], timeout=600) as client:
        call = in_thread(client.leader, "a")
        until(lambda: slow_handshakes.begun)
        clock.advance(2)
        until(lambda: frozen.methods)
        slow_handshakes.may_finish.set()
        until(lambda: len(pools_of(client)[0]._unused) == len(slow_handshakes.begun))
        clock.advance(2)
        assert call.result(TIMEOUT) is None
    assert (slow.methods, other.methods) == (["GET"], [])


@pytest.mark.parametrize("call", ["renewal", "release"])
def test_old_reserved_connections_do_not_bring_a_call_back_to_a_machine_that_was_shut_down(
    gateways, url, name, clock, slow_handshakes, call
):
    dead, healthy, _ = gateways
    with holdfast.Client([dead.url, healthy.url], ttl=TTL, timeout=600) as client:
        earlier = [client.acquire(f"{name}/{number}") for number in range(4)]
        together = threading.Barrier(len(earlier))
        dead.respond = lambda request: (together.wait(), request.forward(url))
        for release in [in_thread(each.release) for each in earlier]:
            release.result(TIMEOUT)
        dead.respond = lambda request: request.forward(url)
        lock = client.acquire(name)
        break_connections(client)
        slow_handshakes.ports.add(dead.port)

        if call == "release":
            in_thread(lock.release)
        else:
            clock.advance(TTL / 2)
        until(lambda: slow_handshakes.begun)
        left_at = holdfast.now() + 2
        clock.advance(2)
        until(lambda: healthy.methods)
        assert holdfast.now() == left_at
        slow_handshakes.may_finish.set()
        lock.release()


def test_an_interrupted_dial_ends_for_the_thread_that_continues_it():
    def interrupt():
        raise KeyboardInterrupt
        yield

    dial = connector.Dial(Handshake(patience=1), interrupt())
    with pytest.raises(KeyboardInterrupt):
        dial.step(0)
    assert not dial.step(0)
    assert isinstance(dial.end(), OSError)


def test_a_handshake_is_given_up_only_after_twenty_seconds(serve, monkeypatch):
    timeouts = []

    def stay_silent_once(dialer, *arguments):
        monkeypatch.setattr(connector.Connector, "_open", open_socket)
        yield timeouts.append

    open_socket = connector.Connector._open
    monkeypatch.setattr(connector.Connector, "_open", stay_silent_once)
    with holdfast.Client(serve(Request.succeed).url, timeout=600) as client:
        assert client.leader("a") is None
    assert 10 < timeouts[0] <= 20


def test_only_four_hung_handshakes_at_a_time_last_twenty_seconds(serve, clock, gate, monkeypatch):
    timeouts = []

    def hang(timeout):
        timeouts.append(timeout)
        return gate.wait()

    def open_after_gate(dialer, *arguments):
        yield hang
        return (yield from open_socket(dialer, *arguments))

    open_socket = connector.Connector._open
    monkeypatch.setattr(connector.Connector, "_open", open_after_gate)
    with holdfast.Client(serve(Request.succeed).url, timeout=600) as client:
        calls = [in_thread(client.leader, "a") for _ in range(4)]
        until(lambda: len(timeouts) == 4)
        clock.advance(1.5)
        until(lambda: len(timeouts) == 8)
        gate.set()
        assert [call.result(TIMEOUT) for call in calls] == [None] * 4
    assert sum(timeout > 5 for timeout in timeouts[:8]) == 4
