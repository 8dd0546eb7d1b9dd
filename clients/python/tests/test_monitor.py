"""The notice stream. Stubs write the notices, and a real node behind them serves the calls."""

import gc
import json
import math
import random
from unittest import mock

import pytest

import holdfast
from holdfast._calls.monitor import Interest
from support.processes import PROGRAMS, run_python
from support.streams import Stream
from support.stubs import stay_silent
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock", "in_order", "quick_threads")


@pytest.fixture
def nodes(streaming_nodes):
    """The client calls the first, and reads notices at the second."""
    return streaming_nodes(2)


@pytest.fixture
def client(nodes, clock, in_order):
    client = holdfast.Client([node.url for node in nodes], ttl=3600, timeout=3600)
    yield client
    client.close(0)


def monitor_of(client):
    return client._process.transport.monitor


def wait_for_monitor(client):
    """Waits until a monitor without a stream has looked at the clock again, and has found nothing to do."""
    cancellation = monitor_of(client).cancellation
    with mock.patch.object(cancellation, "sleep", wraps=cancellation.sleep) as sleep:
        until(lambda: sleep.call_count >= 2)


def connect(client, node, clock, *, leader="http://leader:1"):
    wait_for_monitor(client)
    clock.advance(1)
    stream = node.next_stream()
    tell(client, stream, "leader", leader=leader)
    return stream


def tell(client, stream, kind, **fields):
    """Sends a notice, and waits until the monitor has followed it."""
    monitor = monitor_of(client)
    monitor.vouches_until = 0
    stream.send(kind, **fields)
    until(lambda: monitor.vouches_until > 0)


def wait_until_reading(client):
    until(lambda: monitor_of(client)._open_stream.silent_from == holdfast.now() + 4)


def pass_time(client, stream, clock, seconds):
    for _ in range(seconds // 5):
        clock.advance(5)
        tell(client, stream, "heartbeat")


def finish_opening_renewal(lock, clock):
    deadline = lock._claim.lease.deadline
    clock.advance(0.3)
    until(lambda: lock._claim.lease.deadline > deadline)
    clock.advance(0.3)


def test_the_stream_opens_at_another_node_after_a_second_and_closes_when_it_is_not_needed(client, nodes, clock, name):
    lock = client.acquire(name)
    clock.advance(0.9)
    wait_for_monitor(client)
    assert nodes[1].paths == []

    stream = connect(client, nodes[1], clock)
    pass_time(client, stream, clock, 60)
    lock.release()
    pass_time(client, stream, clock, 25)
    tell(client, stream, "heartbeat")
    assert stream.is_open
    pass_time(client, stream, clock, 5)
    until(lambda: not stream.is_open)
    assert (nodes[0].count("notices"), nodes[1].paths) == (0, ["/v1/notices"])


def test_a_notice_causes_a_renewal_and_only_its_response_ends_the_lease(client, nodes, clock, operator, name):
    lock, other = client.acquire(name), client.acquire(f"{name}-other")
    stream = connect(client, nodes[1], clock)
    finish_opening_renewal(lock, clock)
    until(lambda: nodes[0].count("-other/renew") == 1)

    deadline = lock._claim.lease.deadline
    tell(client, stream, "renew", tokens=[lock.token, 1, []], sessions=["s-1"])
    until(lambda: lock._claim.lease.deadline > deadline)
    assert not lock.lost

    clock.advance(0.3)
    operator.send("revoke", name)
    tell(client, stream, "renew", tokens=[lock.token], sessions=[])
    assert lock.lost.wait()
    assert (nodes[0].count(f"{name}/renew"), nodes[0].count("-other/renew"), bool(other.lost)) == (3, 1, False)


def test_a_notice_during_a_renewal_causes_another_one(client, nodes, clock, operator, url, name):
    def respond_before_revocation(request):
        nodes[0].respond_to_call = lambda request: request.forward(url)
        _, renewal = operator.call("POST", request.path, json.loads(request.content))
        operator.send("revoke", name)
        tell(client, stream, "renew", tokens=[lock.token], sessions=[])
        request.respond(200, json.dumps(renewal).encode())

    lock = client.acquire(name)
    stream = connect(client, nodes[1], clock)
    nodes[0].respond_to_call = respond_before_revocation
    finish_opening_renewal(lock, clock)
    assert lock.lost.wait()


def test_advice_causes_at_most_four_renewals_of_a_lease_in_a_second(clock):
    interest = Interest(ttl=30, wake=mock.Mock(), report_lateness=mock.Mock())
    interest.advise(0)
    interest.begin_renewal()
    interest.advise(0)
    assert interest.renew_at == holdfast.now() + 0.25


def test_an_opening_stream_spreads_the_renewals_of_many_leases(client):
    monitor = monitor_of(client)
    wake = mock.Mock()
    leases = [Interest(ttl=30, wake=wake, report_lateness=wake) for _ in range(1000)]
    for token, lease in enumerate(leases):
        lease.names = [token]
    with mock.patch.object(monitor, "_interests", set(leases)), mock.patch("random.uniform", random.Random(1).uniform):
        monitor._renew_all()
    delays = [lease.renew_at - holdfast.now() for lease in leases]
    assert max(delays) <= 20.25
    assert max(sum(second <= delay < second + 1 for delay in delays) for second in range(21)) < 80
    assert wake.call_count < 50


@pytest.mark.parametrize("holder", ["lock", "multi-lock", "session"])
def test_a_real_node_tells_a_holder_of_its_revocation(url, clock, operator, name, holder):
    with holdfast.Client(url, ttl=3600) as client:
        session = client.open_session()
        locker = session if holder == "session" else client
        lock = locker.acquire_all([f"{name}-first", name]) if holder == "multi-lock" else locker.acquire(name)
        wait_for_monitor(client)
        monitor_of(client).vouches_until = 0
        clock.advance(1)
        until(lambda: monitor_of(client).vouches_until > 0)
        finish_opening_renewal(lock, clock)
        operator.send("revoke", name)
        assert lock.lost.wait(1)
        with pytest.raises(holdfast.LockLost, match="revoked"):
            lock.release()


def test_a_notice_about_its_session_makes_a_partition_worker_send_a_heartbeat(client, nodes, clock, name):
    with mock.patch(
        "holdfast._recipes.worker.Worker._sleep", lambda worker, _: worker._woken.wait() and worker._woken.clear()
    ):
        running = client.partitions(name, 1, lambda lock: lock.lost.wait())
        stream = connect(client, nodes[1], clock)
        for _ in range(3):
            heartbeats = nodes[0].count("heartbeat")
            tell(client, stream, "renew", tokens=[], sessions=[running._worker._session.id])
            until(lambda heartbeats=heartbeats: nodes[0].count("heartbeat") > heartbeats)
    running.stop()


@pytest.mark.parametrize("former_is_named_by", ["a response", "a notice", "a notice, by another address"])
def test_a_new_leader_moves_a_queued_waiter(client, nodes, clock, operator, name, former_is_named_by):
    def queue_and_freeze(request):
        nodes[0].respond_to_call = stay_silent
        request.respond(202, request.content, {"Holdfast-Leader": former})

    former = "http://elsewhere:1" if "another address" in former_is_named_by else nodes[0].url
    nodes[0].respond_to_call = queue_and_freeze
    waiter = in_thread(client.acquire, name)
    until(lambda: nodes[0].count("acquire") == 2)
    stream = connect(client, nodes[1], clock, leader=None if former_is_named_by == "a response" else former)
    tell(client, stream, "leader", leader=None)
    assert nodes[1].count("acquire") == 0

    began = holdfast.now()
    tell(client, stream, "leader", leader=nodes[1].url)
    waiter.result(TIMEOUT / 2).release()
    assert holdfast.now() == began
    assert (nodes[0].count("acquire"), nodes[1].count("acquire"), nodes[1].count("renew")) == (2, 1, 0)


def test_a_late_notice_behind_gateways_moves_no_call_that_knows_the_new_leader(client, nodes, clock, name):
    router = client._process.transport.router
    with client.lock(name):
        stream = connect(client, nodes[1], clock, leader="http://former:1")
        router.record_leader("http://successor:1")
        with mock.patch.object(type(router.current), "ring_alarm") as ring_alarm:
            tell(client, stream, "leader", leader="http://successor:1")
            assert ring_alarm.call_count == 0
            tell(client, stream, "leader", leader="http://third:1")
            assert ring_alarm.call_count == 1


def test_a_stream_leaves_the_node_to_which_the_calls_have_moved(streaming_nodes, clock, name, monkeypatch):
    monkeypatch.setattr("random.random", lambda: 0)
    nodes = streaming_nodes(3)
    with holdfast.Client([node.url for node in nodes], ttl=3600) as client, client.lock(name):
        stream = connect(client, nodes[1], clock, leader=nodes[0].url)
        monkeypatch.setattr("random.uniform", lambda _low, high: high)
        tell(client, stream, "leader", leader=nodes[1].url)
        until(lambda: client._process.transport.router.current.endpoint.port == nodes[1].stub.port)
        monkeypatch.setattr("holdfast._calls.transport._RESPONSE_TIMEOUT", 600)
        tell(client, stream, "heartbeat")
        pass_time(client, stream, clock, 30)
        until(lambda: not stream.is_open and nodes[0].count("notices") + nodes[2].count("notices") == 1)


def test_a_stream_that_has_opened_beside_the_calls_tries_another_node_later(client, nodes, clock, name, monkeypatch):
    monkeypatch.setattr("random.uniform", lambda _low, high: high)
    open_stream = nodes[1].respond_to_stream
    nodes[1].respond_to_stream = lambda request: request.respond(502)
    with client.lock(name):
        wait_for_monitor(client)
        clock.advance(1)
        until(lambda: monitor_of(client)._retry_at > holdfast.now())
        nodes[1].respond_to_stream = open_stream
        clock.advance(3)
        stream = connect(client, nodes[0], clock)
        monkeypatch.setattr("holdfast._calls.transport._RESPONSE_TIMEOUT", 600)
        pass_time(client, stream, clock, 230)
        assert nodes[1].count("notices") == 1
        clock.advance(5)
        tell(client, stream, "heartbeat")
        clock.advance(6)
        stream.send("heartbeat")
        nodes[1].next_stream()


def test_a_stream_leaves_a_node_that_knows_no_leader_while_another_serves_calls(client, nodes, clock, name):
    with client.lock(name):
        stream = connect(client, nodes[1], clock, leader=None)
        clock.advance(3.5)
        client.leader(name)
        tell(client, stream, "heartbeat")
        until(lambda: not stream.is_open)


@pytest.mark.parametrize("is_busy", [False, True])
def test_a_stream_gives_its_slot_at_a_full_gateway_to_a_renewal(
    streaming_nodes, clock, url, name, monkeypatch, is_busy
):
    def reject_while_full(request):
        gateway.respond_to_call = lambda request: until(lambda: not stream.is_open) and request.forward(url)
        if is_busy:
            # The monitor then misses a heartbeat, which says nothing about its node.
            until(lambda: monitor_of(client)._open_stream.silent_from == math.inf)
        else:
            wait_until_reading(client)
        clock.advance(5 if is_busy else 3.5)
        request.respond(503)

    monkeypatch.setattr("holdfast._calls.probes.Prober.run", lambda _prober: None)
    [gateway] = streaming_nodes(1)
    with holdfast.Client(gateway.url, ttl=3600) as client, client.lock(name) as lock:
        stream = connect(client, gateway, clock)
        wait_until_reading(client)
        finish_opening_renewal(lock, clock)
        deadline = lock._claim.lease.deadline
        gateway.respond_to_call = reject_while_full
        if is_busy:
            monkeypatch.setattr("holdfast._calls.monitor.measure_gil_wait", lambda: 3600)
        tell(client, stream, "renew", tokens=[lock.token], sessions=[])
        until(lambda: lock._claim.lease.deadline > deadline)
        assert not stream.is_open
        if not is_busy:
            # The gateway has looked like an outage, whose end must not bring the stream back.
            assert monitor_of(client).reachability.recovered_at > 0
            wait_for_monitor(client)
            clock.advance(30)
            wait_for_monitor(client)
            assert gateway.count("notices") == 1


@pytest.mark.parametrize("cause", ["a short failure", "another endpoint", "no leader", "a silent node"])
def test_a_stream_stays_if_it_cannot_be_why_a_renewal_fails(client, nodes, clock, url, name, cause):
    def fail_once(request):
        wait_until_reading(client)
        failing.respond_to_call = lambda request: request.forward(url)
        clock.advance({"a short failure": 1, "a silent node": 5}.get(cause, 3.5))
        request.respond(503)

    failing = nodes[0 if cause == "another endpoint" else 1]
    with client.lock(name) as lock:
        stream = connect(client, nodes[1], clock)
        finish_opening_renewal(lock, clock)
        if failing is nodes[1]:
            nodes[0].respond_to_call = lambda request: request.respond(502)
        failing.respond_to_call = fail_once
        deadline = lock._claim.lease.deadline
        if cause == "no leader":
            tell(client, stream, "leader", leader=None)
        tell(client, stream, "renew", tokens=[lock.token], sessions=[])
        until(lambda: lock._claim.lease.deadline > deadline)
        tell(client, stream, "heartbeat")


def drop(reason):
    def respond(request):
        stream = Stream(request)
        stream.send("dropped", reason=reason)
        stream.end()

    return respond


@pytest.mark.parametrize(
    ("respond", "delays"),
    [
        pytest.param(lambda request: request.reject(404, "not_found"), [240, 240], id="a node without the route"),
        pytest.param(lambda request: request.respond(403), [240, 240], id="blocked"),
        pytest.param(lambda request: request.respond(200, b"<html>"), [240, 240], id="a login page"),
        pytest.param(lambda request: request.reject(401, "unauthenticated"), [240, 240], id="denied"),
        pytest.param(lambda request: request.reject(503, "overloaded"), [240, 240], id="overloaded"),
        pytest.param(drop("overloaded"), [240, 240], id="shed"),
        pytest.param(drop("stopping"), [4, 8, 16], id="stopping"),
        pytest.param(lambda request: request.respond(502), [4, 8, 16], id="no backend"),
        pytest.param(lambda request: Stream(request).send("renew"), [4, 8, 16], id="malformed"),
        pytest.param(None, [4, 8, 16], id="buffered"),
    ],
)
def test_a_stream_that_fails_backs_off_and_disturbs_nothing(
    streaming_nodes, clock, name, monkeypatch, caplog, respond, delays
):
    monkeypatch.setattr("random.uniform", lambda _low, high: high)
    monkeypatch.setattr("holdfast._calls.transport._RESPONSE_TIMEOUT", 3600)
    [node] = streaming_nodes(1)
    node.respond_to_stream = respond or stay_silent
    with holdfast.Client(node.url, ttl=86_400) as client, client.lock(name) as lock:
        monitor = monitor_of(client)
        wait_for_monitor(client)
        clock.advance(1)
        for attempts, delay in enumerate(delays, 1):
            until(lambda attempts=attempts: node.count("notices") == attempts)
            if respond is None:
                clock.advance(5)
            until(lambda: monitor._retry_at > holdfast.now())
            assert monitor._retry_at - holdfast.now() == pytest.approx(delay)
            clock.advance(delay)
        assert not lock.lost
        assert client._process.transport.router.current.failed_at < 0
    assert caplog.messages == []


def test_the_monitor_of_a_busy_process_neither_connects_nor_reads(client, nodes, clock, name, monkeypatch):
    def keep_busy_for_a_while():
        measure.return_value = 3600 / 20
        measure.reset_mock()
        until(lambda: measure.call_count > 3)

    measure = mock.Mock(return_value=0)
    monkeypatch.setattr("holdfast._calls.monitor.measure_gil_wait", measure)
    monkeypatch.setattr("holdfast._calls.monitor._SKIPPED_TURNS", 1e-5)
    with client.lock(name):
        keep_busy_for_a_while()
        clock.advance(1)
        keep_busy_for_a_while()
        assert nodes[1].paths == []

        measure.return_value = 0
        stream = nodes[1].next_stream()
        measure.return_value = 3600 / 20
        tell(client, stream, "leader", leader="http://first:1")
        stream.send("leader", leader="http://second:1")
        keep_busy_for_a_while()
        assert monitor_of(client)._leader_url == "http://first:1"
        measure.return_value = 0
        until(lambda: monitor_of(client)._leader_url == "http://second:1")


def test_a_forgotten_client_closes_its_stream(nodes):
    client = holdfast.Client(nodes[0].url, listener=print)
    stream = nodes[0].next_stream()
    del client
    gc.collect()
    until(lambda: not stream.is_open)


@pytest.mark.parametrize("library", ["threads", "gevent"])
def test_a_parent_and_its_child_have_their_own_streams_and_both_exit(url, name, library):
    result = run_python("-W", "ignore::DeprecationWarning", PROGRAMS / "forked_streams.py", url, name, library)
    assert result.returncode == 0, result.stderr
    assert [line.endswith("it was revoked") for line in result.stderr.splitlines()] == [True, True]
    assert result.stdout.splitlines() == [
        "child: this watch or observer belongs to the parent process: start another after a fork",
        f"child: the view of '{name}/parent' belongs to the parent process: open another after a fork",
        "child: GrantEvent LossEvent",
        "parent: GrantEvent LossEvent",
        "parent: reset synced granted revoked",
    ]
