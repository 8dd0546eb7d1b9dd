"""The program in examples/http-session, which keeps a session without the client."""

import importlib.util
import sys

import pytest

from support.processes import REPOSITORY, free_port, run_python
from support.waiting import TIMEOUT, in_thread, until

PROGRAM = REPOSITORY / "examples/http-session/session.py"
TTL = 600


@pytest.fixture(scope="module")
def example():
    spec = importlib.util.spec_from_file_location("http_session", PROGRAM)
    module = importlib.util.module_from_spec(spec)
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, spec.name, module)
        patch.setattr(sys, "dont_write_bytecode", True)
        spec.loader.exec_module(module)
    return module


@pytest.fixture
def gateway(serve, url):
    return serve(lambda request: request.forward(url))


@pytest.fixture
def session(example, gateway, clock, monkeypatch):
    """A session whose first endpoint is down. Its thread renews all the time, because its sleeps are cut short."""
    sleep = example.time.sleep
    monkeypatch.setattr(example.time, "sleep", lambda seconds: sleep(min(seconds, 0.05)))
    cluster = example.Cluster([f"http://127.0.0.1:{free_port()}", gateway.url], None)
    session = example.Session(cluster, ttl=TTL, owner="example")
    yield session
    session.give_up()


def test_the_program_works_and_leaves_nothing_behind(url, operator, monkeypatch):
    monkeypatch.setenv("HOLDFAST_ENDPOINTS", url)
    result = run_python(PROGRAM)
    assert (result.returncode, result.stderr) == (0, "")
    assert "step 3 with fencing token" in result.stdout
    assert operator.get("/v1/locks?prefix=workers/")["locks"] == []


def test_the_thread_keeps_the_locks_beyond_the_ttl(session, clock, name):
    session.acquire(f"{name}/a b", wait=0)
    for _ in range(3):
        clock.advance(TTL / 2)
        until(lambda: session.deadline > clock.read() + TTL * 0.9)
    session.check()


def test_a_renewal_that_arrives_after_the_deadline_does_not_revive_the_session(example, session, clock):
    clock.advance(TTL + 1)
    session.extend(clock.read() + TTL)
    with pytest.raises(example.SessionLost):
        session.check()


@pytest.mark.parametrize("verb", ["revoke", "break"])
def test_a_lock_that_is_taken_away_ends_the_session(session, operator, name, verb):
    operator.send(verb, name, token=session.acquire(name, wait=0).token)
    until(lambda: not session.is_alive())
    session.close()
    assert operator.is_free(name)


def test_a_waiter_keeps_its_sequence_number_through_lost_responses(session, gateway, url, operator, name):
    def lose_acquire(request):
        if request.path.endswith("/acquire"):
            gateway.respond = lambda request: request.forward(url)
            request.respond = lambda *_: request.disconnect()
        request.forward(url)

    token = operator.acquire(name)
    gateway.respond = lose_acquire
    waiting = in_thread(session.acquire, name, wait=TTL)
    [waiter] = until(lambda: operator.queue(name))
    operator.send("release", name, token=token)
    grant = waiting.result(TIMEOUT)
    assert grant.sequence == waiter["sequence"]
    session.release(grant)
    assert operator.is_free(name)


def test_a_busy_lock_is_rejected_and_the_session_continues(example, session, operator, name):
    operator.acquire(name)
    with pytest.raises(example.Rejected):
        session.acquire(name, wait=0)
    session.check()
    assert operator.queue(name) == []


def test_a_lock_whose_name_a_gateway_has_changed_is_given_back(example, session, gateway, url, operator, name):
    def encode_again(request):
        request.path = request.path.replace("%", "%25")
        request.forward(url)

    gateway.respond = encode_again
    with pytest.raises(example.Rejected, match="a gateway has changed it"):
        session.acquire(f"{name}/a", wait=0)
    assert operator.is_free(f"{name}%2Fa")
