"""No work runs under a grant for another name, which a gateway causes if it encodes a path again."""

import queue

import pytest

import holdfast
from support.waiting import TIMEOUT, until


def encode_again(request, url):
    request.path = request.path.replace("%", "%25")
    request.forward(url)


@pytest.fixture
def gateway(serve, url):
    return serve(lambda request: encode_again(request, url))


CALLS = {
    "acquire": lambda client, name, work: work(client.acquire(name)),
    "once": lambda client, name, work: client.once(name, "only", work),
    "lead": lambda client, name, work: client.lead(name, work),
    "inspect": lambda client, name, work: work(client.inspect(name)),
    "observe": lambda client, name, work: work(next(client.observe(name))),
    "schedule": lambda client, name, work: client.schedule(name, "* * * * *", work, catch_up=3600),
    "partitions": lambda client, name, work: client.partitions(name, 1, work),
}


@pytest.mark.parametrize("call", CALLS)
def test_a_call_fails_with_both_names_and_keeps_nothing(gateway, operator, name, call):
    started = []
    message = f"'{name}%2Fa' instead of '{name}/a': a gateway or proxy .* encoding"
    client = holdfast.Client(gateway.url, ttl=600, timeout=600)
    with client, pytest.raises(holdfast.Unavailable, match=message):
        CALLS[call](client, f"{name}/a", started.append)
    assert started == []
    until(lambda: operator.is_free(f"{name}%2Fa") and operator.is_free(f"{name}%2Fa/partitions/0"))


def test_a_read_moves_on_to_a_correct_endpoint(gateway, url, name, in_order):
    with holdfast.Client([gateway.url, url], timeout=600) as client:
        assert client.leader(f"{name}/a") is None


@pytest.mark.release
def test_a_running_worker_outlasts_a_faulty_gateway(serve, url, operator, name):
    gateway = serve(lambda request: request.forward(url))
    locks = queue.SimpleQueue()
    errors = queue.SimpleQueue()

    def work(lock):
        locks.put(lock)
        lock.lost.wait()

    with holdfast.Client(gateway.url, ttl=600, timeout=600) as client:
        client.partitions(f"{name}/a", 1, work, on_error=errors.put)
        locks.get(timeout=TIMEOUT)
        gateway.respond = lambda request: encode_again(request, url)
        assert "changed the encoding" in str(errors.get(timeout=TIMEOUT))
        gateway.respond = lambda request: request.forward(url)
        lock = locks.get(timeout=TIMEOUT)
        assert operator.holders(lock.name)[0]["token"] == lock.token
        until(lambda: operator.is_free(f"{name}%2Fa/partitions/0"))


def test_unusual_names_pass_the_check(client, name):
    # The second accent is a combining character.
    unusual = f"{name}/a b+%2F/\u00e9e\u0301/請求"
    with client.lock(unusual):
        assert client.inspect(unusual).holder_count == 1
    client.schedule(unusual, "@yearly", print).stop()
    client.partitions(unusual, 1, lambda lock: lock.lost.wait()).stop()
