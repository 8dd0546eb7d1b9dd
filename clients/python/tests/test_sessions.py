"""Sessions and their locks, in the blocking interface."""

import pickle
import threading

import pytest

import holdfast
from holdfast._connections.http import CONTENT_BYTES_MAX
from holdfast._leases.states import ProtocolState
from support.processes import PROGRAMS, run_python
from support.sessions import TTL, is_open, renew
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock")


@pytest.fixture
def session(client):
    return client.open_session()


@pytest.fixture
def gateway(serve, url):
    return serve(lambda request: request.forward(url))


@pytest.fixture
def proxied(gateway, clock):
    """A session whose calls pass through `gateway`."""
    with holdfast.Client(gateway.url, ttl=TTL, timeout=TTL) as client, client.session() as session:
        yield session


def start_work(session, name, gate):
    """Holds the lock in a thread, whose work ignores a request to stop until the gate opens."""
    locks = []

    def work():
        with session.lock(name) as lock:
            locks.append(lock)
            gate.wait(TIMEOUT)

    working = in_thread(work)
    return until(lambda: locks)[0], working


def test_a_session_takes_every_kind_of_lock_and_releases_them_at_its_end(client, operator, name):
    names = [f"{name}/{kind}" for kind in ("exclusive", "shared", "permits", "first", "second")]
    with client.session(ttl=300, owner="indexer", metadata={"port": 80}) as session:
        locks = [
            session.acquire(names[0], metadata={"a": 1}),
            session.acquire(names[1], shared=True),
            session.acquire(names[2], limit=3, permits=2),
            session.acquire_all(names[3:]),
        ]
        view = operator.get(f"/v1/sessions/{session.id}")
        assert (view["name"], view["ttlMs"], view["metadata"]) == ("indexer", 300_000, {"port": 80})
        assert [each["mode"] for each in view["holds"]] == ["exclusive", "shared", "permits", *["exclusive"] * 2]
        assert [(each["owner"], each["metadata"]) for each in operator.holders(names[0])] == [("indexer", {"a": 1})]
        assert {lock.remaining() for lock in locks} == {session.remaining()}
    assert all(map(operator.is_free, names))
    assert not is_open(operator, session)
    assert all(lock.lost.is_set() for lock in locks)
    locks[0].release()


def test_a_block_releases_only_its_own_lock(session, operator, name):
    kept = session.acquire(f"{name}/kept")
    with session.lock(name), pytest.raises(holdfast.LockBusy), session.try_lock(name):
        pass
    with session.lock_all([name, f"{name}/second"]):
        pass
    assert operator.is_free(name)
    assert operator.get(f"/v1/sessions/{session.id}")["holds"][0]["token"] == kept.token


def test_a_lock_in_a_session_cannot_have_a_ttl(session, name):
    with pytest.raises(TypeError, match="pass ttl to the session"):
        session.lock(name, ttl=5)


def test_a_session_that_an_operator_has_closed_names_that_cause(client, clock, operator):
    with pytest.raises(holdfast.LockLost, match="is lost: it was closed by an operator"), client.session() as session:
        operator.call("DELETE", f"/v1/sessions/{session.id}")
        clock.advance(TTL / 2)
        assert session.lost.wait()


@pytest.mark.usefixtures("no_background_calls")
@pytest.mark.parametrize(
    "call",
    [holdfast.Lock.release, lambda lock: lock.set_metadata({}), None],
    ids=["release", "set_metadata", "acquire"],
)
def test_any_call_that_finds_a_session_closed_by_force_loses_it_with_that_cause(client, operator, name, call):
    session = client.open_session()
    lock = session.acquire(name)
    operator.call("DELETE", f"/v1/sessions/{session.id}")
    for step in (lambda: call(lock) if call else session.acquire(f"{name}/next")), session.check:
        with pytest.raises(holdfast.LockLost, match="is lost: it was closed by an operator") as loss:
            step()
        assert loss.value.ended_by == "session_closed"


@pytest.mark.usefixtures("no_background_calls")
def test_one_thread_and_one_call_renew_all_locks(proxied, gateway, clock, name):
    locks = [proxied.acquire(f"{name}/{number}") for number in range(50)]
    until(lambda: not any(name in thread.name for thread in threading.enumerate()))
    gateway.methods.clear()
    for _ in range(3):
        renew(proxied, clock)
    assert gateway.methods == ["POST"] * 3
    assert all(lock.remaining() > TTL * 0.9 for lock in locks)


def test_all_locks_are_lost_at_the_deadline_of_the_session(client, clock, name):
    with pytest.raises(holdfast.LockLost, match="not renewed in time"), client.session() as session:
        locks = [session.acquire(f"{name}/{number}") for number in range(3)]
        clock.advance(TTL)
        assert [lock.remaining() for lock in locks] == [0, 0, 0]
        with pytest.raises(holdfast.LockLost, match=f"its session {session.id} is lost"):
            locks[0].check()
        assert session.lost.is_set()


def test_a_block_that_has_outlasted_the_session_raises(session, clock, name):
    with pytest.raises(holdfast.LockLost), session.lock(name):
        clock.advance(TTL)


def test_a_lost_session_ends_its_waits_and_rejects_new_calls(session, operator, clock, name):
    operator.acquire(name)
    waiting = in_thread(session.acquire, name, wait=None)
    operator.wait_until_queued(name)
    clock.advance(TTL)
    assert isinstance(waiting.exception(TIMEOUT), holdfast.SessionEnded)
    with pytest.raises(holdfast.SessionEnded) as raised:
        session.acquire(f"{name}/later")
    assert pickle.loads(pickle.dumps(raised.value)).code == "session_ended"
    until(lambda: not operator.queue(name))


def test_a_call_that_finds_the_session_ended_stops_all_holders(session, operator, name):
    lock = session.acquire(name)
    operator.call("DELETE", f"/v1/sessions/{session.id}")
    with pytest.raises(holdfast.SessionEnded):
        session.acquire(f"{name}/later")
    assert lock.lost.is_set()


def test_closing_a_lost_session_frees_its_locks_once_its_work_has_ended(session, operator, clock, name, gate):
    manual = session.acquire(f"{name}/manual")
    _, working = start_work(session, name, gate)
    clock.advance(TTL)
    session.close()
    assert not session.wait_closed(0)
    assert not operator.is_free(manual.name)
    gate.set()
    assert isinstance(working.exception(TIMEOUT), holdfast.LockLost)
    assert session.wait_closed(TIMEOUT)
    assert operator.is_free(name) and operator.is_free(manual.name)


def test_a_revoked_session_is_closed_only_after_its_work(session, operator, clock, name, gate):
    lock, working = start_work(session, name, gate)
    operator.call("DELETE", f"/v1/sessions/{session.id}?revoke=true")
    clock.advance(TTL / 2)
    assert lock.lost.wait(TIMEOUT)
    session.close()
    assert len(operator.holders(name)) == 1
    gate.set()
    assert working.exception(TIMEOUT).ended_by == "revoked"
    until(lambda: operator.is_free(name))


@pytest.mark.parametrize(("verb", "ended_by"), [("revoke", "revoked"), ("break", "broken"), ("release", "released")])
def test_a_lock_that_is_taken_away_does_not_end_the_others(session, operator, clock, name, verb, ended_by):
    taken, kept = session.acquire(name), session.acquire(f"{name}/kept")
    operator.send(verb, name, token=taken.token)
    renew(session, clock)
    assert taken.lost.is_set()
    assert kept.remaining() > TTL * 0.9
    with pytest.raises(holdfast.LockLost) as raised:
        taken.release()
    assert raised.value.ended_by == ended_by
    assert operator.is_free(name)


def test_the_loss_of_one_lock_of_a_multi_lock_keeps_the_other_until_the_work_ends(session, operator, clock, name):
    second = f"{name}/second"
    with pytest.raises(holdfast.LockLost, match=second), session.lock_all([name, second]) as lock:
        operator.send("break", second, token=lock.tokens[second])
        renew(session, clock)
        assert lock.lost.is_set()
        assert not operator.is_free(name)
    assert operator.is_free(name)


def test_losses_that_no_renewal_lists_are_found(session, operator, clock, name):
    kept, *broken = [session.acquire(f"{name}/{number}") for number in range(71)]
    for lock in broken:
        operator.send("break", lock.name, token=lock.token)
    renew(session, clock)
    until(lambda: all(lock.lost.is_set() for lock in broken))
    operator.send("release", kept.name, token=kept.token, session=session.id)
    assert not kept.lost.is_set()
    renew(session, clock)
    assert kept.lost.wait(TIMEOUT)


@pytest.fixture
def lose_unlisted(proxied, gateway, url, operator, clock, name):
    """A function that ends a lock so that no renewal lists it, and lets `respond` answer the reads of the session."""

    def lose(respond):
        lost, kept = proxied.acquire(name), proxied.acquire(f"{name}/kept")
        operator.send("release", name, token=lost.token, session=proxied.id)
        gateway.respond = lambda request: respond(request) if request.command == "GET" else request.forward(url)
        renew(proxied, clock)
        return lost, kept

    return lose


def send_too_much(request):
    request.respond(200, b'{"holds": [' + b" " * CONTENT_BYTES_MAX + b"]}")


def test_a_session_that_is_too_large_to_read_finds_its_losses_by_their_tokens(lose_unlisted, url):
    lost, kept = lose_unlisted(lambda read: read.forward(url) if read.path.endswith("/tokens") else send_too_much(read))
    assert lost.lost.wait(TIMEOUT)
    kept.check()


def test_a_node_without_the_list_of_tokens_sends_the_whole_session(lose_unlisted, url):
    lost, kept = lose_unlisted(
        lambda read: read.reject(404, "not_found") if read.path.endswith("/tokens") else read.forward(url)
    )
    assert lost.lost.wait(TIMEOUT)
    kept.check()


def test_a_failed_read_is_repeated_and_costs_no_lock(lose_unlisted, proxied, gateway, url, clock):
    lost, kept = lose_unlisted(lambda read: read.reject(429, "quota_exceeded"))
    for _ in range(3):
        renew(proxied, clock)
    assert "GET" in gateway.methods
    gateway.respond = lambda request: request.forward(url)
    renew(proxied, clock)
    assert lost.lost.wait(TIMEOUT)
    kept.check()


def test_a_response_that_is_too_large_loses_the_session(gateway, url, operator, clock, name):
    def respond_as_release_2(request):
        if request.command != "GET":
            request.forward(url)
        elif request.path.endswith("/tokens"):
            request.reject(404, "not_found")
        else:
            send_too_much(request)

    gateway.respond = respond_as_release_2
    with holdfast.Client(gateway.url, ttl=TTL, timeout=TTL) as client:
        session = client.open_session()
        lock = session.acquire(name)
        operator.send("release", name, token=lock.token, session=session.id)
        renew(session, clock)
        assert lock.lost.wait(TIMEOUT)
        with pytest.raises(
            holdfast.LockLost, match="which of its locks have ended, because the response has more than"
        ):
            session.check()


def test_a_grant_whose_revocation_arrives_first_is_not_used(proxied, gateway, url, operator, clock, name):
    revoked = []

    def revoke_in_flight(request):
        respond = request.respond

        def respond_late(*response):
            revoked.append(operator.holders(name)[0]["token"])
            operator.send("revoke", name, token=revoked[0])
            renew(proxied, clock)
            respond(*response)

        if request.path.endswith("/acquire") and not revoked:
            request.respond = respond_late
        request.forward(url)
        request.respond = respond

    gateway.respond = revoke_in_flight
    assert proxied.acquire(name, wait=None).token > revoked[0]


def test_a_maximum_hold_time_ends_only_its_lock(session, clock, name):
    limited, kept = session.acquire(name, max_hold=TTL * 0.75), session.acquire(f"{name}/kept")
    renew(session, clock)
    assert 0 < limited.remaining() < TTL / 4
    renew(session, clock)
    with pytest.raises(holdfast.LockLost) as raised:
        limited.check()
    assert raised.value.ended_by == "max_hold"
    kept.check()


def test_a_wait_that_times_out_leaves_the_queue(session, operator, name):
    operator.acquire(name)
    with pytest.raises(holdfast.LockBusy):
        session.acquire(name, wait=0.05)
    assert operator.queue(name) == []


def test_an_interrupted_wait_is_withdrawn(session, operator, name):
    def interrupt(_position):
        raise KeyboardInterrupt

    operator.acquire(name)
    with pytest.raises(KeyboardInterrupt):
        session.acquire(name, on_queued=interrupt)
    until(lambda: not operator.queue(name))


def test_a_denied_release_is_retried_because_the_lock_would_never_expire(proxied, gateway, url, operator, name):
    lock = proxied.acquire(name)
    gateway.respond = lambda request: request.reject(401, "unauthenticated")
    with pytest.raises(holdfast.AccessDenied):
        lock.release()
    until(lambda: gateway.methods.count("DELETE") > 1)
    gateway.respond = lambda request: request.forward(url)
    until(lambda: operator.is_free(name))


def test_a_lock_is_released_even_if_no_thread_can_start(session, operator, name, monkeypatch):
    def fail(*_arguments, **_options):
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch, session.lock(name):
        patch.setattr("holdfast._base.thread_cache.ThreadCache.run", fail)
    assert operator.is_free(name)


def test_a_leader_campaigns_again_after_a_revocation_but_not_after_the_loss_of_its_session(
    session, operator, clock, name
):
    holders = []

    def lead(lock):
        holders.extend(operator.holders(name))
        if len(holders) == 1:
            operator.send("revoke", name, token=lock.token)
            renew(session, clock)
        else:
            clock.advance(TTL)
        lock.check()

    with pytest.raises(holdfast.SessionEnded):
        session.lead(name, lead, value="a")
    assert [(each["session"], each["metadata"]) for each in holders] == [(session.id, {"value": "a"})] * 2


def test_closing_ends_waits_and_keeps_renewing_until_the_work_has_ended(session, operator, clock, name, gate):
    manual = session.acquire(f"{name}/manual")
    lock, working = start_work(session, name, gate)
    campaign = in_thread(session.lead, name, pytest.fail)
    operator.wait_until_queued(name)
    closing = in_thread(session.close)
    assert lock.lost.wait(TIMEOUT) and manual.lost.wait(TIMEOUT)
    assert campaign.result(TIMEOUT) is None
    with pytest.raises(holdfast.ClientClosed, match=f"session {session.id} is closed"):
        session.acquire(f"{name}/later")
    for _ in range(3):
        renew(session, clock)
    assert not closing.done()
    assert not operator.is_free(manual.name)
    gate.set()
    working.result(TIMEOUT)
    assert closing.result(TIMEOUT) == []
    assert not is_open(operator, session)


def test_work_that_outlasts_the_timeout_of_close_leaves_the_session_to_expire(session, operator, name, gate):
    manual = session.acquire(f"{name}/manual")
    _, working = start_work(session, name, gate)
    assert session.close(0) == [name, manual.name]
    with pytest.raises(holdfast.LockLost, match=f"session {session.id} was closed .* left to expire"):
        manual.release()
    gate.set()
    assert isinstance(working.exception(TIMEOUT), holdfast.LockLost)
    assert len(operator.holders(name)) == 1


@pytest.mark.parametrize("has_expired", [False, True])
def test_a_closing_client_reports_a_lock_that_a_session_has_left_to_expire(
    client, session, clock, name, gate, has_expired
):
    start_work(session, name, gate)
    assert session.close(0) == [name]
    if has_expired:
        clock.advance(700)
    assert client.close(0) == ([] if has_expired else [name])


def test_closing_does_not_hand_over_a_revoked_lock_under_its_work(session, operator, clock, name, gate):
    lock, _ = start_work(session, name, gate)
    operator.send("revoke", name, token=lock.token)
    renew(session, clock)
    session.close(0)
    assert len(operator.holders(name)) == 1
    gate.set()
    until(lambda: not is_open(operator, session))


@pytest.mark.parametrize("does_work_stop", [True, False])
def test_closing_gives_work_that_has_lost_its_lock_time_to_stop(session, operator, clock, name, gate, does_work_stop):
    manual = session.acquire(f"{name}/manual")
    lock, _ = start_work(session, name, gate)
    operator.send("revoke", name, token=lock.token)
    renew(session, clock)
    closing = in_thread(session.close)
    until(lambda: session._session.protocol_state is ProtocolState.RELEASING_LOST)
    assert not operator.is_free(manual.name)
    assert not closing.done()
    if does_work_stop:
        gate.set()
    else:
        clock.advance(session._session.timeout + 1)
    closing.result(TIMEOUT)
    assert operator.is_free(manual.name) == does_work_stop


def test_closing_inside_work_does_not_wait_for_it(session, operator, name):
    with session.lock(name) as lock:
        session.close()
        assert lock.lost.is_set()
        assert not operator.is_free(name)
    until(lambda: not is_open(operator, session))


def test_a_closing_client_closes_a_session_after_its_work(client, session, operator, name, gate):
    lock, _ = start_work(session, name, gate)
    closing = in_thread(client.close)
    assert lock.lost.wait(TIMEOUT)
    assert is_open(operator, session)
    gate.set()
    closing.result(TIMEOUT)
    assert not is_open(operator, session)


@pytest.mark.parametrize("is_released", [True, False])
def test_a_closing_client_never_releases_a_manual_lock(client, session, operator, clock, name, is_released):
    lock = session.acquire(name)
    closing = in_thread(client.close, 1)
    assert lock.lost.wait(TIMEOUT)
    if is_released:
        lock.release()
    else:
        clock.start()
    closing.result(TIMEOUT)
    session.close()
    assert is_open(operator, session) != is_released
    assert operator.is_free(name) == is_released


def test_a_child_process_neither_uses_nor_closes_the_session_of_its_parent(url, name, monkeypatch):
    monkeypatch.setenv("HOLDFAST_ENDPOINTS", url)
    result = run_python("-W", "ignore::DeprecationWarning", PROGRAMS / "forked_session.py", name)
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout.splitlines() == ["lock_lost session_ended", "1"]
