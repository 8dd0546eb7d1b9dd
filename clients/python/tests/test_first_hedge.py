"""When a new call leaves a silent node. The stubs advance the clock to make a response slow."""

import contextlib
import socket
from unittest import mock

import pytest

import holdfast
from holdfast._connections.http import Connection
from support.pools import pools_of
from support.stubs import Request, stay_silent
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock", "in_order", "no_slowness_warnings")


@pytest.fixture
def nodes(serve):
    return [serve(Request.succeed), serve(Request.succeed)]


@pytest.fixture
def client(nodes, clock, in_order):
    with holdfast.Client([node.url for node in nodes], timeout=600) as client:
        yield client


def make_slow_call(client, node, clock, seconds):
    def respond(request):
        clock.advance(seconds)
        request.succeed()

    node.respond = respond
    client.leader("a")


@contextlib.contextmanager
def frozen(node, clock, *, while_waiting=lambda: None):
    """Lets the clock advance only by the waits of calls for this node."""

    def receive(connection, **options):
        if connection.address != node.server_address:
            return original(connection, **options)
        clock.advance(options["wait"] / 2)
        while_waiting()
        clock.advance(options["wait"] / 2 + 1e-6)
        return None

    original = Connection.receive
    node.respond = stay_silent
    with (
        mock.patch.object(Connection, "receive", receive),
        mock.patch("holdfast._connections.pool._LATE_RESPONSE_TIMEOUT", 0),
    ):
        yield


def time_to_leave(client, node, clock, **options):
    began = holdfast.now()
    with frozen(node, clock, **options):
        client.leader("a")
    return holdfast.now() - began


@pytest.mark.parametrize(("response_time", "expected"), [(None, 2), (0.01, 0.5), (0.4, 1.2), (1.5, 2)])
def test_the_first_hedge_follows_the_response_times(client, nodes, clock, response_time, expected):
    if response_time is not None:
        make_slow_call(client, nodes[0], clock, response_time)
    assert time_to_leave(client, nodes[0], clock) == pytest.approx(expected, abs=0.01)
    requests = 1 if response_time is None else 2
    until(lambda: len(nodes[0].methods) == requests)
    client.leader("a")
    assert (len(nodes[0].methods), len(nodes[1].methods)) == (requests, 2)


def test_a_slow_response_is_forgotten_only_after_both_time_and_fast_responses(client, nodes, clock):
    delays = []
    make_slow_call(client, nodes[0], clock, 0.6)
    for calls, pause in (20, 0), (1, 3600), (10, 10):
        for _ in range(calls):
            clock.advance(pause)
            make_slow_call(client, nodes[0], clock, 0)
        delays.append(client._process.transport._response_times.hedge_delay)
    assert delays == pytest.approx([1.8, 1.44, 0.5])


def test_a_node_that_responds_to_other_calls_is_not_left_early(client, nodes, clock):
    def respond_to_another_call():
        pools_of(client)[0].responded_at = holdfast.now()

    client.leader("a")
    assert time_to_leave(client, nodes[0], clock, while_waiting=respond_to_another_call) == pytest.approx(2, abs=0.01)


def test_a_client_with_one_endpoint_does_not_hedge_early(serve, clock):
    node = serve(Request.succeed)
    with holdfast.Client(node.url, timeout=600) as client:
        client.leader("a")
        with mock.patch.object(Connection, "receive", autospec=True, side_effect=Connection.receive) as receive:
            client.leader("a")
    assert receive.call_args.kwargs["wait"] == pytest.approx(2)


def test_a_node_that_beats_its_hedge_keeps_its_calls_and_connections_and_gets_more_time(client, nodes, clock):
    client.leader("a")
    held = []
    nodes[0].respond = held.append
    nodes[1].respond = stay_silent
    call = in_thread(client.leader, "a")
    until(lambda: held)
    clock.advance(0.6)
    until(lambda: nodes[1].methods)
    held[0].succeed()
    call.result(TIMEOUT)

    make_slow_call(client, nodes[0], clock, 0)
    assert (len(nodes[0].methods), len(nodes[0].connections), len(nodes[1].methods)) == (3, 1, 1)
    assert client._process.transport._response_times.hedge_delay == pytest.approx(1.8)


def test_a_call_returns_to_a_node_that_closes_the_connection_after_an_early_hedge(client, nodes, clock):
    client.leader("a")
    held = []
    nodes[0].respond = held.append
    call = in_thread(client.leader, "a")
    until(lambda: held)
    nodes[0].respond = Request.succeed
    nodes[1].respond = lambda request: held[0].connection.shutdown(socket.SHUT_WR) or request.disconnect()
    clock.advance(0.6)
    clock.start()
    call.result(TIMEOUT)
    assert (len(nodes[0].methods), len(nodes[1].methods)) == (3, 1)


def test_readiness_probes_do_not_count_as_response_times(client, nodes, clock):
    nodes[0].respond = lambda request: request.respond(200, b'{"ready": true}')
    assert client.is_reachable()
    assert time_to_leave(client, nodes[0], clock) == pytest.approx(2, abs=0.01)


def test_a_response_to_a_readiness_probe_does_not_delay_a_hedge(client, nodes, clock):
    client.leader("a")
    responded_at = pools_of(client)[0].responded_at
    clock.advance(1)
    nodes[0].respond = lambda request: request.respond(200, b'{"ready": true}')
    assert client.is_reachable()
    assert pools_of(client)[0].responded_at == responded_at
