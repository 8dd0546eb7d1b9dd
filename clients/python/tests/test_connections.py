"""How the client uses connections when one address leads to several nodes, or the cluster is slow.

The conformance suite has the cases that every client must pass.
"""

import contextlib
import gc
import math
import socket
import threading

import pytest

import holdfast
from holdfast._base.cancellation import Cancellation
from holdfast._calls.lanes import Lane
from support.stubs import Request, stay_silent
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock")


def succeed_and_close(request):
    request.succeed({"Connection": "close"})


def call_concurrently(client, node, count):
    """Makes calls that all overlap, so that each needs a connection of its own."""
    arrived = threading.Barrier(count, timeout=TIMEOUT)

    def respond(request):
        arrived.wait()
        request.succeed()

    node.respond = respond
    calls = [in_thread(client.leader, "a") for _ in range(count)]
    assert [call.result() for call in calls] == [None] * count
    node.respond = Request.succeed


def expiry_threads():
    return {thread for thread in threading.enumerate() if thread.name == "holdfast idle connections"}


def test_up_to_64_connections_are_kept_for_the_next_burst(serve):
    node = serve(Request.succeed)
    with holdfast.Client(node.url) as client:
        call_concurrently(client, node, 70)
        call_concurrently(client, node, 70)
    assert len(node.connections) == 70 + 6


def test_after_each_burst_an_idle_client_keeps_eight_connections_and_no_thread(serve, clock):
    node = serve(Request.succeed)
    with holdfast.Client(node.url) as client:
        for _ in range(2):
            call_concurrently(client, node, 12)
            clock.advance(11)
            until(lambda: node.open_connections == 8)
            until(lambda: not expiry_threads())
    assert len(node.connections) == 12 + 4


def test_a_client_that_cannot_start_a_thread_keeps_no_surplus(serve, monkeypatch):
    start = threading.Thread.start

    def refuse_client_threads(thread):
        if thread.name.startswith("holdfast"):
            raise RuntimeError("can't start new thread")
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", refuse_client_threads)
    node = serve(Request.succeed)
    with holdfast.Client(node.url) as client:
        call_concurrently(client, node, 12)
        until(lambda: node.open_connections == 8)


@pytest.mark.parametrize("ending", ["closed", "dropped"])
def test_no_connection_or_thread_outlives_a_client(serve, ending):
    node = serve(Request.succeed)
    client = holdfast.Client(node.url)
    call_concurrently(client, node, 12)
    assert expiry_threads()
    if ending == "closed":
        client.close()
    else:
        del client
        gc.collect()
    until(lambda: node.open_connections == 0)
    until(lambda: not expiry_threads())


def test_one_silent_connection_discards_the_whole_pool(serve, clock):
    node = serve(Request.succeed)
    unanswered = []

    def respond(request):
        if request.connection_number < 6:
            unanswered.append(request)
        else:
            request.succeed()

    with holdfast.Client(node.url, timeout=600) as client:
        call_concurrently(client, node, 6)
        node.respond = respond
        clock.start()
        assert client.leader("a") is None
        calls = [in_thread(client.leader, "a") for _ in range(6)]
        assert [call.result() for call in calls] == [None] * 6
        assert client.leader("a") is None
    assert len(unanswered) == 1


def test_a_late_response_is_used_and_a_call_has_at_most_two_connections(serve, clock, on_connect):
    second_closed = threading.Event()

    def respond(request):
        if request.connection_number == 0:
            second_closed.wait()
            request.succeed()
        elif request.connection_number == 1:
            request.rfile.read()
            second_closed.set()

    ports = on_connect(lambda _port: clock.run_if(len(ports) <= 2))
    with holdfast.Client(serve(respond).url, timeout=600) as client:
        assert client.leader("a") is None
    assert len(ports) == 3


def test_a_connection_to_a_node_without_a_leader_is_replaced(serve, clock, on_connect):
    def respond(request):
        if request.connection_number == 0:
            request.reject(503, "no_leader")
        else:
            request.succeed()

    ports = on_connect(lambda _port: clock.run_if(len(ports) == 1))
    with holdfast.Client(serve(respond).url, timeout=600) as client:
        assert client.leader("a") is None


def test_an_overloaded_cluster_gets_at_most_one_new_connection_per_second_from_a_call(serve, clock, monkeypatch):
    monkeypatch.setattr(Cancellation, "sleep", lambda _self, duration: clock.advance(duration))
    node = serve(lambda request: request.reject(503, "overloaded"))
    with holdfast.Client(node.url, timeout=10) as client, pytest.raises(holdfast.Unavailable, match=r"^overloaded"):
        client.leader("a")
    assert len(node.connections) <= 11


def addresses_of(*nodes):
    """Returns a result of `socket.getaddrinfo`."""
    return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", node.server_address) for node in nodes]


def test_after_silence_the_client_uses_the_next_address_of_a_dns_name(serve, clock, on_connect, monkeypatch):
    hung = serve(stay_silent)
    healthy = serve(succeed_and_close)
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: addresses_of(hung, healthy))
    ports = on_connect(lambda port: clock.run_if(port == hung.port))
    with holdfast.Client(hung.url, timeout=600) as client:
        assert client.leader("a") is None
        assert client.leader("a") is None
    assert ports.count(hung.port) == 1


def test_the_last_addresses_stay_in_use_while_lookups_fail_or_hang_until_one_succeeds(serve, monkeypatch):
    first = serve(succeed_and_close)
    second = serve(succeed_and_close)
    may_return = threading.Event()
    hung_threads = []

    def fail(*_, **__):
        raise socket.gaierror(socket.EAI_AGAIN, "no DNS")

    def hang(*_, **__):
        hung_threads.append(threading.current_thread())
        may_return.wait()
        return addresses_of(second)

    with holdfast.Client(first.url, timeout=1) as client:
        for look_up in socket.getaddrinfo, fail, hang, hang:
            monkeypatch.setattr(socket, "getaddrinfo", look_up)
            client.leader("a")
        assert (len(first.connections), len(second.connections)) == (4, 0)
        assert until(lambda: len(hung_threads)) == 1
        may_return.set()
        while not second.connections:
            client.leader("a")


def test_a_lane_admits_32_calls_at_once_96_more_after_half_of_their_time_and_then_none(clock, monkeypatch):
    lane = Lane()
    cancellation = Cancellation()
    monkeypatch.setattr(cancellation, "wait", lambda _event, _timeout: clock.advance(400))
    waits = []
    with contextlib.ExitStack() as calls, pytest.raises(holdfast.Unavailable, match=r"^unreachable"):
        for _ in range(1000):
            began = holdfast.now()
            calls.enter_context(lane.entered(began + 700, cancellation))
            waits.append(round(holdfast.now() - began))
    assert waits == [0] * 32 + [400] * 96
    with lane.entered(0, cancellation):
        pass


def test_a_lane_wakes_its_calls_in_order_and_skips_a_canceled_one(monkeypatch):
    monkeypatch.setattr("holdfast._calls.lanes.waiting_check_interval", lambda threads: 600)
    lane = Lane(1)
    cancellations = [Cancellation() for _ in range(5)]
    admitted = []

    def call(number):
        with lane.entered(math.inf, cancellations[number]):
            admitted.append(number)

    calls = []
    with lane.entered(math.inf, Cancellation()):
        for number, cancellation in enumerate(cancellations):
            calls.append(in_thread(call, number))
            until(lambda cancellation=cancellation: cancellation._waits)
        cancellations[1].cancel()
        assert isinstance(calls[1].exception(TIMEOUT), holdfast.ClientClosed)
        assert admitted == []
    calls[-1].result(TIMEOUT)
    assert admitted == [0, 2, 3, 4]
