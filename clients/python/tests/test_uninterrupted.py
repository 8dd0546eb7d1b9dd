"""How `uninterrupted` treats results and cancellations. test_asyncio_rule.py combines it with locks."""

import asyncio
import sys
from unittest import mock

import anyio
import pytest

import holdfast


async def run_event_loop():
    for _ in range(50):
        await asyncio.sleep(0)


async def test_it_returns_the_result_or_raises_the_exception_of_the_step():
    assert await holdfast.uninterrupted(asyncio.to_thread(int, "7")) == 7
    with pytest.raises(ValueError, match="seven"):
        await holdfast.uninterrupted(asyncio.to_thread(int, "seven"))


async def test_a_timeout_inside_the_step_still_works():
    with pytest.raises(asyncio.TimeoutError):
        await holdfast.uninterrupted(asyncio.wait_for(asyncio.Event().wait(), 0.001))


@pytest.mark.parametrize("has_anyio", [False, True])
async def test_repeated_cancellations_wait_for_the_step(has_anyio, monkeypatch):
    if not has_anyio:
        monkeypatch.delitem(sys.modules, "anyio")
    step = asyncio.Future()
    caller = asyncio.create_task(holdfast.uninterrupted(step))
    for _ in range(3):
        await run_event_loop()
        assert caller.cancel()
    step.set_result(None)
    await asyncio.wait([caller])
    assert caller.cancelled()


@pytest.mark.parametrize(("error", "is_logged"), [(OSError("disk full"), True), (holdfast.ClientClosed(), False)])
async def test_a_failure_after_the_cancellation_is_logged_unless_it_is_the_requested_stop(error, is_logged, caplog):
    step = asyncio.Future()
    caller = asyncio.create_task(holdfast.uninterrupted(step))
    await run_event_loop()
    caller.cancel()
    step.set_exception(error)
    await asyncio.wait([caller])
    assert caller.cancelled()
    assert ("an uninterrupted step failed" in caplog.text) == is_logged


async def await_in_canceled_scope(step):
    with anyio.CancelScope() as scope:
        scope.cancel()
        await holdfast.uninterrupted(step)
    return scope.cancelled_caught


async def test_the_event_loop_is_idle_while_a_canceled_anyio_scope_waits():
    step = asyncio.Future()
    caller = asyncio.create_task(await_in_canceled_scope(step))
    await run_event_loop()
    loop = asyncio.get_running_loop()
    with mock.patch.object(loop, "call_soon", wraps=loop.call_soon) as call_soon:
        await asyncio.sleep(0)
    step.set_result(None)
    assert call_soon.call_count == 1, "only this test is scheduled"
    assert await caller


async def test_an_anyio_scope_does_not_absorb_another_cancellation():
    step = asyncio.Future()
    caller = asyncio.create_task(await_in_canceled_scope(step))
    await run_event_loop()
    caller.cancel()
    await run_event_loop()
    step.set_result(None)
    await asyncio.wait([caller])
    assert caller.cancelled()
