"""`run_in_session` in both interfaces, with and without a member lock."""

import asyncio
import contextlib
import functools
import logging
import queue
import threading
from unittest import mock

import pytest

import holdfast
from holdfast._leases.states import ProtocolState
from holdfast._recipes import reopening, supervisor
from support.holders import hold_in_thread
from support.sessions import TTL, is_open, renew
from support.stubs import stay_silent
from support.waiting import TIMEOUT, in_thread, until, until_async

pytestmark = pytest.mark.usefixtures("clock", "no_slowness_warnings", "delays")


@pytest.fixture
def delays(monkeypatch):
    """The longest delay of each backoff so far. None of them takes any time."""
    delays = []

    def record(failures, *, first, longest):
        delays.append(min(longest, first * 2 ** (failures - 1)))
        return 0

    for module in reopening, supervisor:
        monkeypatch.setattr(module, "backoff", record)
    return delays


class Call:
    """A call in another thread, whose work runs until the test ends it."""

    def __init__(self, client, **options):
        self.errors = []
        self.sessions = queue.SimpleQueue()
        self._last_steps = queue.SimpleQueue()
        self.thread = in_thread(client.run_in_session, self._work, on_error=self.errors.append, **options)

    def next_session(self):
        return self.sessions.get(timeout=TIMEOUT)

    def end_work(self, last_step=lambda: None):
        self._last_steps.put(last_step)

    def finish(self):
        self.end_work()
        assert self.thread.result(TIMEOUT) is None

    def _work(self, session):
        self.sessions.put(session)
        self._last_steps.get(timeout=TIMEOUT)()


def revoke_member(operator, session, clock):
    operator.send("revoke", session.member.name, token=session.member.token)
    renew(session, clock)


def warnings_in(caplog):
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]


def test_work_that_returns_ends_the_call_and_releases_all_locks(client, operator, name, caplog):
    call = Call(client, member=name, metadata={"port": 1}, owner="a")
    session = call.next_session()
    session.acquire(f"{name}/manual")
    [holder] = operator.holders(name)
    assert (holder["token"], holder["owner"], holder["metadata"]) == (session.member.token, "a", {"port": 1})
    call.finish()
    assert operator.is_free(name) and operator.is_free(f"{name}/manual")
    assert not is_open(operator, session)
    assert warnings_in(caplog) == []


def test_a_session_without_a_member_lock_says_so(client):
    with client.session() as session, pytest.raises(AttributeError, match="pass the option member"):
        session.member.check()


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"metadata": {}}, ValueError),
        ({"member": ""}, ValueError),
        ({"member": "a", "metadata": {"text": "x" * 4096}}, ValueError),
        ({"ttl": 0}, ValueError),
        ({"shared": True}, TypeError),
    ],
)
def test_invalid_options_fail_without_a_call(serve, options, error):
    node = serve(lambda request: request.reject(400, "invalid_request"))
    with holdfast.Client(node.url) as client, pytest.raises(error):
        client.run_in_session(print, **options)
    assert node.methods == []


def test_only_eight_sessions_open_at_a_time(serve, url, gate, no_background_calls):
    node = serve(lambda request: gate.wait() and request.forward(url))
    with holdfast.Client(node.url, ttl=TTL) as client:
        calls = [Call(client) for _ in range(12)]
        until(lambda: len(client._process.transport.reopenings._slots._queue) == 12 and len(node.methods) >= 8)
        assert len(node.methods) == 8
        gate.set()
        for call in calls:
            call.next_session()
        for call in calls:
            call.finish()


def test_closing_the_client_ends_the_calls_that_wait_for_their_turn_to_open(serve, no_background_calls):
    with holdfast.Client(serve(stay_silent).url) as client:
        calls = [Call(client) for _ in range(12)]
        until(lambda: len(client._process.transport.reopenings._slots._queue) == 12)
    assert [call.thread.result(TIMEOUT) for call in calls] == [None] * 12


def test_sessions_that_keep_failing_to_open_let_the_others_have_a_turn(serve, url, no_background_calls):
    def respond(request):
        if b"doomed" in request.content:
            request.reject(410, "session_ended")
        else:
            request.forward(url)

    node = serve(respond)
    with holdfast.Client(node.url, ttl=TTL) as client:
        for _ in range(8):
            Call(client, owner="doomed")
        until(lambda: len(client._process.transport.reopenings._slots._queue) == 8)
        Call(client).finish()


def test_members_that_wait_for_their_lock_keep_no_other_session_from_opening(client, operator, name):
    operator.acquire(name)
    for _ in range(12):
        Call(client, member=name)
    operator.wait_until_queued(name, 12)


def test_an_ending_session_sleeps_until_its_work_returns(client, clock, name, monkeypatch):
    monkeypatch.setattr("holdfast._leases.session_protocol.CLOCK_CHECK_INTERVAL", 600)
    call = Call(client, member=name)
    session = call.next_session()
    cancellation = session._session.handover_calls
    sleep = mock.Mock(wraps=cancellation.sleep)
    monkeypatch.setattr(cancellation, "sleep", sleep)
    clock.advance(TTL)
    until(lambda: sleep.called)
    call.end_work()
    call.next_session()
    assert sleep.call_args_list[0] == mock.call(600)
    call.finish()


def test_a_revoked_member_stops_its_session_and_keeps_the_locks_until_all_holders_have_returned(
    client, operator, clock, name, gate, caplog
):
    call = Call(client, member=name)
    session = call.next_session()
    lock, holder = hold_in_thread(session, f"{name}/held", gate.wait)
    operator.acquire(f"{name}/busy")
    candidate = in_thread(session.lead, f"{name}/busy", print)
    operator.wait_until_queued(f"{name}/busy")

    revoke_member(operator, session, clock)
    for stopped in session, session.member, lock:
        with pytest.raises(holdfast.LockLost) as loss:
            stopped.check()
        assert loss.value.ended_by == "revoked"
    assert isinstance(candidate.exception(TIMEOUT), holdfast.SessionEnded)
    with pytest.raises(holdfast.SessionEnded, match="member lock"):
        session.acquire(f"{name}/new")

    call.end_work(session.check)
    until(session._session.work.has_caller_left)
    for _ in range(3):
        renew(session, clock)
    assert call.sessions.empty() and not operator.is_free(f"{name}/held")

    gate.set()
    assert isinstance(holder.exception(TIMEOUT), holdfast.LockLost)
    assert call.next_session().member.token > session.member.token
    assert not is_open(operator, session) and operator.is_free(f"{name}/held")
    call.finish()
    assert call.errors == []
    [warning] = warnings_in(caplog)
    assert warning.startswith(f"member lock {name!r} is lost: it was revoked")


def test_a_lost_session_is_replaced_only_after_its_last_holder_however_long_that_takes(
    client, operator, clock, name, gate, caplog
):
    call = Call(client)
    session = call.next_session()
    hold_in_thread(session, name, gate.wait)
    clock.advance(TTL)
    call.end_work()
    until(lambda: session._session.protocol_state is ProtocolState.RELEASING_LOST)
    until(lambda: clock.advance(TTL) or "no new session opens until it has" in caplog.text)
    assert call.sessions.empty() and is_open(operator, session)
    gate.set()
    assert call.next_session().id != session.id
    assert not is_open(operator, session)
    call.finish()


def test_opening_and_closing_outlast_an_outage_of_any_length(serve, url, operator, clock, name):
    def outlast_hours(method):
        for _ in range(3):
            clock.advance(3600)
            gateway.methods.clear()
            until(lambda: gateway.methods.count(method) >= 2)
        gateway.respond = lambda request: request.forward(url)

    def fail(request):
        request.reject(503, "no_leader")

    gateway = serve(fail)
    with holdfast.Client(gateway.url, ttl=TTL) as client:
        call = Call(client, member=name)
        outlast_hours("POST")
        session = call.next_session()
        gateway.respond = fail
        clock.advance(TTL)
        call.end_work()
        outlast_hours("DELETE")
        call.next_session()
        assert not is_open(operator, session)
        call.finish()
    assert call.errors == []


def test_losses_in_quick_succession_and_failures_back_off(client, clock, name, delays):
    call = Call(client)
    for _ in range(3):
        call.next_session()._session.lose(holdfast.LockLost("the test closed it"))
        call.end_work()
    call.next_session()
    clock.advance(TTL)
    call.end_work()
    for _ in range(2):
        call.next_session()
        call.end_work(lambda: 1 / 0)
    call.next_session()
    call.finish()
    assert delays == [0.25, 0.5, 1, 0.25, 1, 2]
    assert [type(error) for error in call.errors] == [ZeroDivisionError] * 2


@pytest.mark.parametrize("is_session_closed", [False, True])
def test_work_that_returns_before_a_renewal_has_reported_the_loss_starts_again(
    client, operator, name, caplog, is_session_closed
):
    call = Call(client, member=name)
    session = call.next_session()
    if is_session_closed:
        operator.call("DELETE", f"/v1/sessions/{session.id}")
    else:
        operator.send("break", name, token=session.member.token)
    call.end_work()
    until(lambda: call.thread.done() or not call.sessions.empty())
    assert not call.thread.done()
    call.finish()
    assert call.errors == [] and len(warnings_in(caplog)) == 1


def test_an_unrelated_exception_after_a_loss_is_reported(client, clock):
    call = Call(client)
    call.next_session()
    clock.advance(TTL)
    call.end_work(lambda: 1 / 0)
    call.next_session()
    call.finish()
    assert [type(error) for error in call.errors] == [ZeroDivisionError]


@pytest.mark.parametrize(
    "stop",
    [lambda client, _: client.close(), lambda _, session: session.close(), lambda _, session: session.member.release()],
    ids=["client", "session", "member"],
)
def test_work_that_stops_itself_keeps_its_other_locks_until_it_returns(client, operator, name, stop):
    sessions = []

    def work(session):
        sessions.append(session)
        session.acquire(f"{name}/manual")
        stop(client, session)
        assert session.lost.is_set() and not operator.is_free(f"{name}/manual")
        session.check()

    client.run_in_session(work, member=name, on_error=lambda error: pytest.fail(repr(error)))
    [session] = sessions
    assert not is_open(operator, session)


def test_closing_the_client_waits_for_the_work_and_then_releases_its_manual_locks(
    client, operator, clock, name, caplog
):
    call = Call(client)
    session = call.next_session()
    session.acquire(name)
    closing = in_thread(client.close)
    assert session.lost.wait()
    for _ in range(3):
        renew(session, clock)
    until(lambda: f"for the work under session {session.id}" in caplog.text)
    assert not closing.done() and not operator.is_free(name)
    call.finish()
    assert closing.result(TIMEOUT) == []
    assert operator.is_free(name)


def test_a_second_member_of_one_name_says_why_it_waits(client, operator, clock, name, caplog):
    token = operator.acquire(name, owner="first\nprocess")
    call = Call(client, member=name)
    until(lambda: clock.advance(0.1) or warnings_in(caplog))
    operator.send("release", name, token=token)
    call.next_session()
    call.finish()
    assert warnings_in(caplog) == [f"waiting to join as {name}, which first\\nprocess holds"]


def test_a_member_that_waits_for_a_cooldown_blames_no_holder(client, operator, clock, name, caplog):
    token = operator.acquire(name, lockDelayMs=60_000)
    operator.send("break", name, token=token)
    Call(client, member=name)
    until(lambda: clock.advance(0.1) or warnings_in(caplog))
    assert warnings_in(caplog) == [f"waiting to join as {name}"]


@pytest.mark.release
def test_a_denial_ends_the_call(secure_options):
    with holdfast.Client(**secure_options) as client, pytest.raises(holdfast.AccessDenied):
        client.run_in_session(print, member="payroll")


async def test_a_loss_cancels_async_work_with_its_tasks_and_is_no_error(async_client, operator, clock, name, caplog):
    sessions = asyncio.Queue()

    async def lead(session, _lock):
        await sessions.put(session)
        await asyncio.Future()

    async def work(session):
        async with asyncio.TaskGroup() as group:
            group.create_task(session.lead(f"{name}/leader", functools.partial(lead, session)))
            await asyncio.Future()

    call = asyncio.create_task(async_client.run_in_session(work, member=name))
    first = await sessions.get()
    revoke_member(operator, first, clock)
    second = await sessions.get()
    assert not is_open(operator, first)
    clock.advance(TTL)
    third = await sessions.get()
    assert not is_open(operator, second)
    await async_client.close()
    assert await call is None
    assert not is_open(operator, third)
    assert len(warnings_in(caplog)) == 2


async def in_task_group(awaitable):
    async with asyncio.TaskGroup() as group:
        group.create_task(awaitable)


@pytest.mark.parametrize(
    "run",
    [
        lambda leading: leading,
        asyncio.gather,
        in_task_group,
        lambda leading: in_task_group(in_task_group(leading)),
        asyncio.shield,
    ],
    ids=["awaited", "gather", "task group", "nested task groups", "detached"],
)
@pytest.mark.parametrize("cause", ["close", "revocation", "loss"])
async def test_a_block_in_async_work_is_canceled_once_so_that_it_can_clean_up(
    async_client, operator, clock, name, run, cause
):
    sessions = []
    is_leading = asyncio.Event()
    cancellations = []

    async def lead(_lock):
        is_leading.set()
        try:
            await asyncio.Future()
        finally:
            for _ in range(20):
                await asyncio.sleep(0)
            cancellations.append(asyncio.current_task().cancelling())

    async def campaign(session):
        with contextlib.suppress(holdfast.LockLost):
            await session.lead(f"{name}/leader", lead)

    async def work(session):
        sessions.append(session)
        if len(sessions) == 1:
            await run(campaign(session))

    call = asyncio.create_task(async_client.run_in_session(work, member=name))
    await is_leading.wait()
    if cause == "close":
        await async_client.close()
    elif cause == "revocation":
        revoke_member(operator, sessions[0], clock)
    else:
        clock.advance(TTL)
    await call
    assert cancellations == [1]


async def test_a_group_of_losses_is_no_error(async_client, clock):
    sessions = []

    def work(session):
        sessions.append(session)
        if len(sessions) == 1:
            clock.advance(TTL)
            raise ExceptionGroup("tasks", [holdfast.SessionEnded("lost"), holdfast.LockLost("lost")])

    await async_client.run_in_session(work, on_error=lambda error: pytest.fail(repr(error)))
    assert len(sessions) == 2


async def test_a_canceled_call_closes_its_session(async_client, operator, name):
    call = asyncio.create_task(async_client.run_in_session(lambda _: asyncio.Event().wait(), member=name))
    await until_async(lambda: operator.holders(name))
    call.cancel()
    with pytest.raises(asyncio.CancelledError):
        await call
    assert operator.is_free(name)


@pytest.mark.parametrize("is_session_lost", [False, True])
async def test_new_work_waits_for_the_thread_of_the_canceled_work(
    async_client, operator, clock, name, gate, is_session_lost
):
    sessions = asyncio.Queue()
    has_begun = threading.Event()

    async def work(session):
        await sessions.put(session)
        await asyncio.to_thread(lambda: (has_begun.set(), gate.wait()))

    call = asyncio.create_task(async_client.run_in_session(work, member=name))
    session = await sessions.get()
    await until_async(has_begun.is_set)
    if is_session_lost:
        clock.advance(TTL)
    else:
        revoke_member(operator, session, clock)
    work_claim = session._session.work
    await until_async(work_claim.has_caller_left)
    for _ in range(0 if is_session_lost else 3):
        renew(session, clock)
        await until_async(lambda: work_claim.lease.deadline == session._session.lease.deadline)
    assert sessions.empty() and is_open(operator, session)
    gate.set()
    await call
    assert sessions.qsize() == 1


async def test_an_async_error_handler_is_awaited_and_its_exception_ends_the_call(async_client, operator, name):
    async def on_error(_error):
        raise KeyError

    with pytest.raises(KeyError):
        await async_client.run_in_session(lambda _session: 1 / 0, member=name, on_error=on_error)
    assert operator.is_free(name)
