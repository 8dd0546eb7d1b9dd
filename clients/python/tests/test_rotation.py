"""A call tries every endpoint before it times out at any of them a third time, whatever else affects its choice."""

import pytest

import holdfast
from holdfast._connections.http import Connection
from holdfast._connections.pool import Pool
from holdfast.testing import _end_test
from support.stubs import stay_silent
from support.waiting import until

pytestmark = pytest.mark.usefixtures("clock", "in_order", "no_background_calls")

TTL = 600


class Outage:
    """Lets a call time out at once at the `silent` ports, and records where it has."""

    def __init__(self, clock, monkeypatch):
        self.silent = set()
        self.timeouts = []
        self.after_timeout = lambda: None
        self._clock = clock
        self._overdue = set()
        receive = Connection.receive

        def receive_unless_silent(connection, **timeouts):
            if connection.address[1] in self.silent:
                return self.time_out(connection.address[1], connection)
            return receive(connection, **timeouts)

        monkeypatch.setattr(Connection, "receive", receive_unless_silent)

    def time_out(self, port, attempt):
        # The client keeps looking for the response to an overdue attempt.
        if attempt not in self._overdue:
            self._overdue.add(attempt)
            self.timeouts.append(port)
            self._clock.advance(6)
            self.after_timeout()

    def counts(self, stubs):
        return [self.timeouts.count(stub.port) for stub in stubs]


@pytest.fixture
def outage(clock, monkeypatch):
    return Outage(clock, monkeypatch)


@pytest.fixture
def gateways(serve, url):
    return [serve(lambda request: request.forward(url)) for _ in range(3)]


@pytest.fixture
def client(gateways):
    with holdfast.Client([gateway.url for gateway in gateways], ttl=TTL, timeout=120) as client:
        yield client
        _end_test(client)


@pytest.fixture(params=["read", "renewal", "release"])
def call(request, client, name, clock):
    """A function that makes one successful call. The client holds a lock, with a reserved connection."""
    lock = client.acquire(name)

    def renew():
        clock.advance(TTL / 2)
        until(lambda: lock.remaining() > TTL / 2 or lock.lost.is_set())
        lock.check()

    return {"read": lambda: client.leader(name), "renewal": renew, "release": lock.release}[request.param]


def router_of(client):
    return client._process.transport.router


def pool_of(client, stub):
    return next(pool for pool in router_of(client).pools.values() if pool.endpoint.port == stub.port)


def fail_other_calls_until(client, stub):
    """Moves the router to an endpoint, as the failures of concurrent calls do."""
    router = router_of(client)
    while router.current is not pool_of(client, stub):
        router.fail_over(router.current)


def test_a_call_moves_on_although_other_calls_keep_moving_the_router_past_the_working_endpoint(
    client, gateways, outage, call
):
    first, second, _ = gateways
    outage.silent = {first.port, second.port}
    outage.after_timeout = lambda: fail_other_calls_until(client, second if len(outage.timeouts) % 2 else first)
    call()
    assert outage.counts(gateways) == [2, 2, 0]


def test_a_call_moves_on_although_other_calls_keep_taking_the_late_connections_of_a_slow_endpoint(
    client, gateways, outage, call, monkeypatch
):
    slow = pool_of(client, gateways[0])

    def wait(pool, waiting, *arguments):
        if pool is not slow:
            return original(pool, waiting, *arguments)
        outage.time_out(pool.endpoint.port, waiting)
        raise TimeoutError

    original = Pool.wait
    slow.close()
    monkeypatch.setattr(Pool, "wait", wait)
    monkeypatch.setattr(Pool, "has_unused", property(lambda pool: pool is slow))
    call()
    assert outage.counts(gateways) == [2, 0, 0]


def test_a_release_that_starts_at_its_reserved_connection_moves_on(client, gateways, outage, name):
    reserved, current, _ = gateways
    lock = client.acquire(name)
    fail_other_calls_until(client, current)
    outage.silent = {reserved.port, current.port}
    lock.release()
    assert outage.timeouts == [reserved.port, current.port]


def test_a_call_moves_on_while_the_current_endpoint_has_asked_for_a_pause(client, gateways, outage, name):
    paused, silent, working = gateways
    pool_of(client, paused).resume_at = holdfast.now() + 60
    outage.silent = {silent.port}

    def fail_other_call():
        # The client prefers the endpoint that has gone longest without a failure.
        pool_of(client, working).failed_at = holdfast.now() + 1

    outage.after_timeout = fail_other_call
    client.leader(name)
    assert outage.counts(gateways) == [0, 2, 0]
    assert (paused.methods, working.methods) == ([], ["GET"])


def test_only_a_renewal_or_release_tries_an_endpoint_during_its_pause(client, gateways, outage, call, request):
    first, second, paused = gateways
    pool = pool_of(client, paused)
    outage.silent = {first.port, second.port}

    def extend_pause():
        pool.resume_at = holdfast.now() + (30 if len(outage.timeouts) < 8 else 0)
        fail_other_calls_until(client, second if len(outage.timeouts) % 2 else first)

    outage.after_timeout = extend_pause
    call()
    assert len(outage.timeouts) == (8 if request.node.callspec.params["call"] == "read" else 4)


def test_a_call_tries_every_learned_member_before_a_third_timeout_at_its_configured_node(serve, outage):
    cluster = {"Holdfast-Cluster": "ours"}
    members = [serve(stay_silent) for _ in range(3)] + [serve(lambda request: request.succeed(cluster))]

    def list_members(request):
        request.succeed(cluster | {"Holdfast-Members": ",".join(each.url for each in [node, *members])})

    node = serve(list_members)
    with holdfast.Client(node.url, timeout=120) as client:
        client.leader("a")
        outage.silent = {each.port for each in [node, *members[:3]]}
        client.leader("a")
    assert outage.counts([node, *members]) == [2, 1, 1, 1, 0]
