"""A signal handler that raises while a block ends must not keep its lock from being released.

CPython runs handlers at the start of a function, so a profile hook raises at each such point in turn. The clock is
stopped, so no later renewal or expiry can free a lock.
"""

import _thread
import asyncio
import contextlib
import itertools
import sys

import pytest

from support.waiting import TIMEOUT, until, until_async

pytestmark = [
    pytest.mark.usefixtures("clock"),
    # One of the points lies between the creation of that coroutine and its start.
    pytest.mark.filterwarnings("ignore:coroutine 'AsyncBlock._exit' was never awaited"),
]
slow = pytest.mark.release


class TimeLimit(BaseException):
    pass


class Interrupt:
    """Raises at the start of one function, unless the caller begins to wait for its release before that."""

    def __init__(self, calls):
        self._calls = calls
        self.has_fired = False
        # A program may keep the exception, and with it all frames that it has passed.
        self._error = TimeLimit()

    def arm(self, *_):
        sys.setprofile(self._count)

    def _count(self, frame, event, _argument):
        if event != "call":
            return
        if frame.f_code.co_name in ("wait_for", "_wait_for"):
            sys.setprofile(None)
        # Python ignores an exception in a finalizer, or in the callback of a weak reference.
        elif frame.f_code.co_name not in ("_remove", "remove", "<genexpr>"):
            self._calls -= 1
            self.has_fired = self._calls == 0
            if self.has_fired:
                raise self._error

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        return kind in (TimeLimit, KeyError)


def interrupts():
    """Yields an interrupt for each point, until one lies beyond the last."""
    for calls in itertools.count(1):
        interrupt = Interrupt(calls)
        yield interrupt
        sys.setprofile(None)
        if not interrupt.has_fired:
            assert calls > 3
            return


def end_block(locker, name, interrupt):
    with locker.lock(name):
        interrupt.arm()


def fail_block(locker, name, interrupt):
    with locker.lock(name):
        interrupt.arm()
        raise KeyError


def end_term(locker, name, interrupt):
    locker.lead(name, interrupt.arm)


def release(locker, name, interrupt):
    lock = locker.acquire(name)
    # Nothing can protect the start of `release` itself.
    interrupt._calls += 1
    interrupt.arm()
    lock.release()


@pytest.mark.parametrize(
    "action", [end_block, *(pytest.param(each, marks=slow) for each in (fail_block, end_term, release))]
)
@pytest.mark.parametrize("scope", ["client", "session"])
def test_an_interrupted_exit_releases_the_lock(client, operator, name, scope, action):
    locker = client if scope == "client" else client.open_session()
    for interrupt in interrupts():
        with interrupt:
            action(locker, name, interrupt)
        until(lambda: operator.is_free(name))
    locker.close()
    assert locker.wait_closed(TIMEOUT)


@pytest.mark.parametrize("scope", ["client", "session"])
def test_an_interrupt_while_a_wait_is_given_up_withdraws_the_request(client, operator, name, scope):
    locker = client if scope == "client" else client.open_session()
    operator.acquire(name)
    for interrupt in interrupts():

        def give_up(_position, interrupt=interrupt):
            interrupt.arm()
            raise KeyboardInterrupt

        with interrupt, contextlib.suppress(KeyboardInterrupt):
            locker.acquire(name, wait=None, on_queued=give_up)
        until(lambda: not operator.queue(name))


def test_an_interrupted_exit_closes_the_session(client, operator, name):
    for interrupt in interrupts():
        with interrupt, client.session() as session:
            session.acquire(name)
            interrupt.arm()
        until(lambda: operator.is_free(name))


@pytest.mark.parametrize("scope", ["client", "session"])
async def test_an_interrupted_asyncio_exit_releases_the_lock(async_client, operator, name, scope):
    locker = async_client if scope == "client" else await async_client.open_session()
    for interrupt in interrupts():
        with interrupt:
            async with locker.lock(name):
                interrupt.arm()
        await until_async(lambda: operator.is_free(name))
    await locker.close()
    assert asyncio.current_task().cancelling() == 0


@slow
async def test_an_interrupted_asyncio_exit_closes_the_session(async_client, operator, name):
    for interrupt in interrupts():
        with interrupt:
            async with async_client.session() as session:
                await session.acquire(name)
                interrupt.arm()
        await until_async(lambda: operator.is_free(name))


def test_a_block_keeps_its_lock_when_an_exit_stack_drops_its_callback(client, operator, name):
    block = client.lock(name)
    with contextlib.ExitStack() as stack:
        lock = stack.enter_context(block)
        stack.pop_all()
    lock.check()
    block.__exit__(None, None, None)
    assert operator.is_free(name)


async def test_an_asyncio_block_keeps_its_lock_when_an_exit_stack_drops_its_callback(async_client, operator, name):
    block = async_client.lock(name)
    async with contextlib.AsyncExitStack() as stack:
        lock = await stack.enter_async_context(block)
        stack.pop_all()
    lock.check()
    await block.__aexit__(None, None, None)
    assert operator.is_free(name)


def test_an_interrupted_exit_stack_releases_the_lock_once_the_exception_is_dropped(client, operator, name):
    for interrupt in interrupts():
        with interrupt, contextlib.ExitStack() as stack:
            stack.enter_context(client.lock(name))
            interrupt.arm()
        del stack
        interrupt._error.__traceback__ = None
        until(lambda: operator.is_free(name))


def test_the_exit_method_can_be_looked_up_without_a_calling_frame(client, operator, name):
    block = client.lock(name)
    methods = []
    # This thread runs only compiled code, because `map` delays the lookup until `extend` asks for it.
    _thread.start_new_thread(methods.extend, (map(getattr, [block], ["__exit__"], strict=True),))
    [exit_block] = until(lambda: methods)
    block.__enter__().check()
    exit_block(None, None, None)
    assert operator.is_free(name)
