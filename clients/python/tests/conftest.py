"""The fixtures of all tests. The tests share one real node, so each uses lock names of its own."""

import asyncio
import contextlib
import gc
import os
import random
import socket
import threading
import time
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from types import ModuleType
from unittest import mock

import pytest

import holdfast
from holdfast._connections.readiness import wait_until_readable
from holdfast._leases.garbage import GarbageCollector
from holdfast.testing import _end_test
from support.clock import Clock
from support.nodes import Operator, SecureNode, run_node, run_secure_node
from support.postgres import Postgres, run_postgres
from support.streams import StreamingNode
from support.stubs import Request, Stub
from support.waiting import TIMEOUT, in_thread, wait_for_collections

# These tests need the packages in their own requirements.txt, and run only if they are named.
collect_ignore = ["libraries"]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--shard", default="1/1", metavar="I/N", help="run only the Ith of every N selected tests")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    number, count = map(int, config.getoption("shard").split("/"))
    items[:] = items[number - 1 :: count]


@pytest.fixture(scope="session", autouse=True)
def _clean_environment() -> Iterator[None]:
    """Keeps the developer's own cluster and keys out of the tests."""
    with pytest.MonkeyPatch.context() as patch:
        for variable in list(os.environ):
            if variable.startswith("HOLDFAST_"):
                patch.delenv(variable)
        yield


@pytest.fixture(scope="session")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of the shared node."""
    with run_node(tmp_path_factory.mktemp("node")) as url:
        yield url


@pytest.fixture(scope="session")
def operator(url: str) -> Operator:
    return Operator(url)


@pytest.fixture
def name() -> str:
    """A name for a lock, job or group that no other test uses."""
    return f"test-{uuid.uuid4().hex[:12]}"


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    """Stops the clock of all clients. Advancing it by half of a TTL makes a renewal due."""
    clock = Clock()
    clock.stop()
    monkeypatch.setattr(time, "clock_gettime", lambda _clock_id: clock.read())
    return clock


@pytest.fixture
def client(url: str, request: pytest.FixtureRequest) -> Iterator[holdfast.Client]:
    """A client whose leases and calls outlast any stall of the machine."""
    _set_up_clock_first(request)
    client = holdfast.Client(url, ttl=600, timeout=600)
    yield client
    _end_test(client)
    # The work of a failed test may never end.
    in_thread(client.close).result(TIMEOUT)


@pytest.fixture
async def async_client(url: str, request: pytest.FixtureRequest) -> AsyncIterator[holdfast.AsyncClient]:
    """Like `client`, for an `async def` test."""
    _set_up_clock_first(request)
    client = holdfast.AsyncClient(url, ttl=600, timeout=600)
    yield client
    _end_test(client)
    await asyncio.wait_for(client.close(), TIMEOUT)


def _set_up_clock_first(request: pytest.FixtureRequest) -> None:
    """If the test replaces the clock, the replacement must stay until the client has closed."""
    if "clock" in request.fixturenames:
        request.getfixturevalue("clock")


@pytest.fixture
def gate() -> Iterator[threading.Event]:
    """An event for threads to wait for. It is set after the test, so that a failure leaves no thread blocked."""
    gate = threading.Event()
    yield gate
    gate.set()


@pytest.fixture
def no_slowness_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keeps a slow machine from causing a warning, for tests that expect an empty log."""
    monkeypatch.setattr("holdfast._calls.reachability._OUTAGE_AFTER", 600)
    monkeypatch.setattr("holdfast._recipes.schedule._LAST_CALL_TIMEOUT", 600)


@pytest.fixture(autouse=True)
def _no_background_collections(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keeps a collection that one test has caused from running during another."""
    monkeypatch.setattr("holdfast._leases.claim.collector", mock.Mock())
    monkeypatch.setattr("holdfast._recipes.work_threads.collector", mock.Mock())


@pytest.fixture
def only_client_collects(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Lets the client collect garbage without a rate limit. Python itself collects none, as in an idle process."""
    monkeypatch.setattr("holdfast._leases.claim.collector", GarbageCollector())
    monkeypatch.setattr("holdfast._leases.garbage._INTERVAL_MIN", 0)
    monkeypatch.setattr("holdfast._leases.garbage._UNWIND_TIME", 0.2)
    thresholds = gc.get_threshold()
    gc.set_threshold(1 << 30)
    yield
    gc.set_threshold(*thresholds)
    wait_for_collections()


@pytest.fixture
def serve() -> Iterator[Callable[[Callable[[Request], None]], Stub]]:
    """A function that starts a stub of a node or gateway."""
    with contextlib.ExitStack() as stubs:
        yield lambda respond: stubs.enter_context(contextlib.closing(Stub(respond)))


@pytest.fixture
def streaming_nodes(serve: Callable[..., Stub], url: str) -> Callable[[int], list[StreamingNode]]:
    """A function that starts some stubs in front of the shared node."""
    return lambda count: [StreamingNode(serve, url) for _ in range(count)]


@pytest.fixture
def no_background_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    """Turns off notices and probes, for tests that count the requests or the handshakes of the application's calls."""
    monkeypatch.setattr("holdfast._calls.monitor.Monitor.start", lambda _monitor: None)
    monkeypatch.setattr("holdfast._calls.probes.Prober.run", lambda _prober: None)


@pytest.fixture
def quick_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Makes the client's threads notice at once that a test has advanced the clock."""
    for module in "_base.clock", "_calls.monitor", "_calls.probes":
        monkeypatch.setattr(f"holdfast.{module}.CLOCK_CHECK_INTERVAL", 0.01)
    monkeypatch.setattr("holdfast._calls.monitor._LATENESS_INTERVAL", 0.01)
    monkeypatch.setattr(
        "holdfast._calls.stream_reader.wait_until_readable",
        lambda connected, _timeout: wait_until_readable(connected, 0.01),
    )


@pytest.fixture
def in_order(monkeypatch: pytest.MonkeyPatch) -> None:
    """Makes each client start at its first endpoint instead of a random one."""
    monkeypatch.setattr(random, "choice", lambda endpoints: endpoints[0])


@pytest.fixture
def on_connect(monkeypatch: pytest.MonkeyPatch) -> Callable[[Callable[[int], None]], list[int]]:
    """A function that has `action(port)` called before each new connection. It returns the growing list of ports."""
    # A handshake outlasts its call and its client, so that of an earlier test may still be about to connect.
    threads_of_earlier_tests = set(threading.enumerate()) - {threading.current_thread()}

    def register(action: Callable[[int], None]) -> list[int]:
        ports: list[int] = []
        original = socket.socket.connect

        def connect(self: socket.socket, address: tuple[str, int]) -> None:
            if threading.current_thread() not in threads_of_earlier_tests:
                ports.append(address[1])
                action(address[1])
            original(self, address)

        monkeypatch.setattr(socket.socket, "connect", connect)
        return ports

    return register


@pytest.fixture(scope="session")
def secure_node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecureNode]:
    with run_secure_node(tmp_path_factory.mktemp("secure-node")) as node:
        yield node


@pytest.fixture
def secure_options(secure_node: SecureNode, tmp_path: Path) -> dict[str, object]:
    """The options of a client of `secure_node` that reads its key from a file."""
    key_file = tmp_path / "key"
    key_file.write_text(secure_node.key)
    return {"endpoints": secure_node.url, "key_file": key_file, "ca_file": secure_node.ca_file, "timeout": 3600}


@pytest.fixture(scope="session")
def postgres() -> Iterator[Postgres]:
    with run_postgres() as postgres:
        yield postgres


@pytest.fixture
def django_db(postgres: Postgres) -> Iterator[ModuleType]:
    """The module `django.db`, configured for the `postgres` server."""
    import django.conf
    import django.db

    if not django.conf.settings.configured:
        database = {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": "postgres",
            "USER": "holdfast",
            "HOST": "127.0.0.1",
            "PORT": postgres.port,
        }
        django.conf.settings.configure(DATABASES={"default": database})
        django.setup()
    yield django.db
    django.db.connections.close_all()


@pytest.fixture
def draw() -> random.Random:
    """The random numbers of a property test. Set PROPERTY_SEED to draw other values."""
    return random.Random(os.environ.get("PROPERTY_SEED", "1"))
