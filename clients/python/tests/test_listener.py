"""The listener's events and their delivery, and the readiness probe."""

import contextlib
import logging
import queue
import threading

import pytest

import holdfast
from holdfast import GrantEvent, LossEvent, RecoveredEvent, ReleaseEvent, RenewalLateEvent, UnreachableEvent
from holdfast._calls.listener import Listener
from holdfast._leases.states import ProtocolState
from support.processes import PROGRAMS, run_python
from support.stubs import Request, stay_silent
from support.waiting import TIMEOUT, in_thread, until, until_async

pytestmark = pytest.mark.usefixtures("clock", "in_order", "quick_threads")


class Events:
    def __init__(self):
        self._queue = queue.SimpleQueue()

    def __call__(self, event):
        self._queue.put(event)

    def next(self):
        return self._queue.get(timeout=TIMEOUT)

    def take_all(self):
        return [self.next() for _ in range(self._queue.qsize())]


@pytest.fixture
def events():
    return Events()


@pytest.fixture
def node(streaming_nodes):
    """A node without notices, so that only calls show what happens."""
    [node] = streaming_nodes(1)
    node.respond_to_stream = lambda request: request.reject(404, "not_found")
    return node


@pytest.fixture
def client(node, events, clock, quick_threads, no_slowness_warnings):
    client = holdfast.Client(node.url, ttl=600, timeout=600, listener=events)
    yield client
    client.close(0)


def test_a_grant_has_its_wait_and_a_release_its_hold_time(client, events, clock, operator, name):
    token = operator.acquire(name)
    with pytest.raises(holdfast.LockBusy):
        client.acquire(name, wait=0)
    waiter = in_thread(client.acquire, name, shared=True)
    operator.wait_until_queued(name)
    clock.advance(1.5)
    operator.send("release", name, token=token)
    lock = waiter.result(TIMEOUT)
    clock.advance(7)
    lock.release()
    client.close()
    assert events.take_all() == [
        GrantEvent(name, lock.token, "shared", pytest.approx(1.5)),
        ReleaseEvent(name, lock.token, "shared", pytest.approx(7)),
    ]


def in_session(client, name):
    with client.session() as session:
        session.acquire(name)


def in_partition(client, name):
    started = threading.Event()
    with client.partitions(name, 1, lambda lock: started.set() or lock.lost.wait()):
        assert started.wait(TIMEOUT)


RECIPES = {
    "multi-lock": (lambda client, name: client.acquire_all([name, f"{name}/b"]).release(), ["", "/b"]),
    "once": (lambda client, name: client.once(name, "only", print), [""]),
    "lead": (lambda client, name: client.lead(name, print), [""]),
    "session": (in_session, [""]),
    "partition": (in_partition, ["/partitions/0"]),
}


@pytest.mark.parametrize("recipe", RECIPES)
def test_each_recipe_reports_a_grant_and_a_release_for_each_lock(client, events, name, recipe):
    run, suffixes = RECIPES[recipe]
    run(client, name)
    client.close()
    expected = [(kind, name + suffix) for kind in (GrantEvent, ReleaseEvent) for suffix in suffixes]
    assert [(type(event), event.lock) for event in events.take_all()] == expected


async def test_the_async_client_reports_the_same_events(url, name):
    heard = []
    async with holdfast.AsyncClient(url, ttl=600, listener=heard.append) as client:
        async with client.lock(name):
            await until_async(lambda: heard)
        assert await client.is_reachable()
    assert [type(event) for event in heard] == [GrantEvent, ReleaseEvent]
    assert not await client.is_reachable()


@pytest.mark.parametrize("has_session", [False, True])
@pytest.mark.parametrize(("verb", "cause", "held"), [("revoke", "revoked", 205), ("break", "broken", 201)])
def test_a_loss_ends_a_grant_at_once_but_a_revocation_after_the_work(
    client, events, clock, operator, name, has_session, verb, cause, held
):
    locker = client.open_session() if has_session else client
    with pytest.raises(holdfast.LockLost), locker.lock(name) as lock:
        operator.send(verb, name)
        clock.advance(201)
        assert lock.lost.wait()
        clock.advance(4)
    client.close()
    _, loss = events.take_all()
    assert (type(loss), loss.token, loss.ended_by, loss.error.ended_by) == (LossEvent, lock.token, cause, cause)
    assert loss.held == pytest.approx(held)


def test_a_loss_that_the_release_reveals_is_not_a_release(client, events, operator, name):
    with pytest.raises(holdfast.LockLost), client.lock(name):
        operator.send("break", name)
    client.close()
    assert [type(event) for event in events.take_all()] == [GrantEvent, LossEvent]


@pytest.mark.parametrize("has_session", [False, True])
def test_a_late_renewal_is_reported_once_and_before_the_loss(client, node, events, clock, name, has_session):
    session = client.open_session() if has_session else None
    lock = (session or client).acquire(name)
    node.respond_to_call = stay_silent
    assert isinstance(events.next(), GrantEvent)
    clock.advance(401)
    late = events.next()
    assert (type(late), late.lock, late.session) == (
        RenewalLateEvent,
        *((None, session.id) if session else (name, None)),
    )
    assert not lock.lost
    clock.advance(200)
    assert lock.lost.wait()
    loss = events.next()
    assert (type(loss), loss.lock, loss.ended_by) == (LossEvent, name, "unknown")
    # The renewal must end while the test's clock is in place.
    claim = session._session if session else lock._claim
    until(lambda: clock.advance(1) or claim.protocol_state is ProtocolState.RELEASING_LOST)


def test_nearing_the_maximum_hold_time_is_not_late(client, events, clock, name):
    with pytest.raises(holdfast.LockLost), client.lock(name, max_hold=500):
        clock.advance(500)
    client.close()
    assert [(type(event), getattr(event, "ended_by", None)) for event in events.take_all()] == [
        (GrantEvent, None),
        (LossEvent, "max_hold"),
    ]


def without_leader(clock):
    def respond(request):
        clock.advance(0.5)
        request.reject(503, "no_leader")

    return respond


@pytest.fixture
def constant_probes(monkeypatch):
    """Lets one probe follow another while the clock is stopped."""
    monkeypatch.setattr("holdfast._calls.monitor._DOUBT_AFTER", 0)
    monkeypatch.setattr("holdfast._calls.probes._INTERVAL_WHILE_FAILING", 0)
    monkeypatch.setattr("holdfast._calls.probes._INTERVAL_WITHOUT_NOTICES", 0)


def test_an_idle_client_reports_each_outage_and_its_end(node, events, clock, url, caplog, constant_probes):
    caplog.set_level(logging.INFO)
    with holdfast.Client(node.url, listener=events) as client:
        for _ in range(2):
            node.respond_to_call = without_leader(clock)
            assert isinstance(events.next(), UnreachableEvent)
            assert not client.is_reachable()
            node.respond_to_call = lambda request: request.forward(url)
            assert isinstance(events.next(), RecoveredEvent)
            assert client.is_reachable()
    assert [record.levelname for record in caplog.records] == ["WARNING", "INFO"] * 2
    assert "no_leader" in caplog.messages[0]


def test_the_log_names_the_end_of_an_outage_without_a_listener_or_another_call(
    node, clock, url, caplog, constant_probes
):
    caplog.set_level(logging.INFO)
    node.respond_to_call = without_leader(clock)
    with holdfast.Client(node.url, timeout=4) as client:
        with pytest.raises(holdfast.Unavailable):
            client.leader("a")
        node.respond_to_call = lambda request: request.forward(url)
        until(lambda: "the cluster is available again" in caplog.messages)
    assert len(caplog.messages) == 2


def test_short_failures_far_apart_are_no_outage(node, clock, caplog):
    node.respond_to_call = without_leader(clock)
    with holdfast.Client(node.url, timeout=2) as client:
        for _ in range(3):
            with pytest.raises(holdfast.Unavailable):
                client.leader("a")
            clock.advance(3)
    assert caplog.messages == []


def test_a_minority_of_slowly_failing_nodes_is_no_outage(serve, clock, caplog):
    def fail_slowly(request):
        clock.advance(1.9)
        request.disconnect()

    nodes = [serve(fail_slowly) for _ in range(2)] + [serve(Request.succeed) for _ in range(3)]
    with holdfast.Client([node.url for node in nodes]) as client:
        client.leader("a")
    assert caplog.messages == []


def test_a_gateway_that_rejects_probes_is_no_outage(node, events, clock, constant_probes):
    def reject_slowly(request):
        clock.advance(0.5)
        request.respond(404)

    node.respond_to_call = reject_slowly
    with holdfast.Client(node.url, listener=events):
        until(lambda: node.count("/readyz") > 10)
    assert events.take_all() == []


def block_probes(request):
    if request.path == "/readyz":
        request.respond(403)
    else:
        request.succeed()


def test_a_gateway_that_rejects_probes_costs_no_connections(node, events, constant_probes):
    node.respond_to_call = block_probes
    with holdfast.Client(node.url, listener=events):
        until(lambda: node.count("/readyz") > 10)
    # One is for the notices.
    assert len(node.stub.connections) <= 2


def test_a_gateway_that_rejects_probes_keeps_its_calls(serve, clock):
    gateways = [serve(block_probes), serve(block_probes)]
    with holdfast.Client([gateway.url for gateway in gateways]) as client:
        client.leader("a")
        clock.start()
        assert not client.is_reachable()
        client.leader("a")
    assert [(len(gateway.methods), len(gateway.connections)) for gateway in gateways] == [(3, 1), (0, 0)]


def test_the_probe_leaves_an_endpoint_that_rejects_it_and_has_served_no_call(serve, node):
    with holdfast.Client([serve(lambda request: request.respond(404)).url, node.url]) as client:
        assert client.is_reachable()


def test_the_probe_asks_a_node_and_opens_no_stream(node, clock):
    with holdfast.Client(node.url) as client:
        assert client.is_reachable()
        node.respond_to_call = without_leader(clock)
        assert not client.is_reachable()
    assert set(node.paths) == {"/readyz"}


def test_a_listener_that_fails_or_hangs_harms_no_lease_and_no_close(url, clock, name, gate, caplog):
    def listener(event):
        if isinstance(event, GrantEvent):
            raise KeyError("typo")
        gate.wait()

    client = holdfast.Client(url, ttl=600, timeout=600, listener=listener)
    client.acquire(name).release()
    with client.lock(name) as lock:
        clock.advance(300)
        until(lambda: lock.remaining() > 500)
    until(lambda: "KeyError: 'typo'" in caplog.text)
    clock.start()
    assert in_thread(client.close).result(TIMEOUT) == []


def test_a_listener_can_close_its_client(url, name):
    closed = queue.SimpleQueue()
    client = holdfast.Client(url, listener=lambda event: isinstance(event, ReleaseEvent) and closed.put(client.close()))
    with contextlib.suppress(holdfast.ClientClosed):
        client.acquire(name).release()
    assert closed.get(timeout=TIMEOUT / 2) == []


@pytest.mark.parametrize("library", ["threads", "gevent"])
def test_a_program_that_never_closes_its_client_hears_every_event(url, name, library):
    result = run_python(PROGRAMS / "unclosed_listener.py", url, name, library)
    assert result.stdout.split() == ["GrantEvent", "ReleaseEvent"] * 2, result.stderr


def test_a_full_queue_drops_new_events_with_one_warning(gate, caplog):
    heard = []
    listener = Listener(lambda event: gate.wait() and heard.append(event))
    for number in range(10_050):
        listener.publish(number)
    gate.set()
    until(listener.has_caught_up)
    assert heard == list(range(10_000))
    assert len(caplog.messages) == 1


async def async_listener(_event):
    pass


@pytest.mark.parametrize("listener", ["print", async_listener])
def test_a_listener_must_be_a_plain_function(url, listener):
    with pytest.raises(TypeError, match="plain function"):
        holdfast.AsyncClient(url, listener=listener)
