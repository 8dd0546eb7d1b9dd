"""What is particular to Python in `schedule`. The conformance suite has the duties of every client."""

import asyncio
import queue
import re
import sys
from datetime import timedelta
from zoneinfo import ZoneInfo

import pytest

import holdfast
from support.waiting import until, until_async, wait_for_background_claims

pytestmark = pytest.mark.usefixtures("no_slowness_warnings")

# With these options, one run of a yearly job is due at once.
DUE = {"catch_up": timedelta(days=400), "retry_delay": 0}


def test_stopping_lets_a_run_finish(client, operator, name, gate):
    planned = queue.SimpleQueue()

    def work(lock):
        planned.put(lock.planned_at)
        gate.wait()
        until(lambda: lock.lost or running._worker.is_stopping())

    with client.schedule(name, "@yearly", work, **DUE) as running:
        gate.set()
        planned_at = planned.get()
        assert not running.wait(0)
    assert (planned_at.month, planned_at.day, planned_at.utcoffset()) == (1, 1, timedelta(0))
    assert [run["state"] for run in operator.runs(name)] == ["done"]


def test_an_exception_in_the_block_interrupts_a_run_without_a_drain(client, operator, name, gate):
    def work(lock):
        gate.set()
        lock.lost.wait()

    with pytest.raises(KeyboardInterrupt), client.schedule(name, "@yearly", work, drain=0, **DUE):
        gate.wait()
        raise KeyboardInterrupt
    assert operator.counted_failures(name) == [False]


def test_the_time_zone_can_be_a_zoneinfo(client, name):
    locks = queue.SimpleQueue()
    with client.schedule(name, "@yearly", locks.put, time_zone=ZoneInfo("Asia/Tokyo"), **DUE):
        assert locks.get().planned_at.strftime("%m-%d %H:%M") == "12-31 15:00"


def test_a_second_live_schedule_of_a_job_is_rejected_and_the_first_continues(url, client, name):
    with holdfast.Client(url, timeout=600) as other, other.schedule(name, "@yearly", print):
        first = client.schedule(name, "@yearly", print)
        client.schedule(f"{name}-other", "@yearly", print)
        with pytest.raises(ValueError, match=f"already has a schedule of job {name!r}. Give each task its own"):
            client.schedule(name, "@daily", print)
        assert not first.wait(0)
        first.stop()
        client.schedule(name, "@yearly", print)


async def test_an_async_client_rejects_a_second_schedule_unless_the_first_is_canceled(async_client, name):
    replaced = asyncio.create_task(async_client.schedule(name, "@yearly", print))
    await asyncio.sleep(0)
    with pytest.raises(ValueError, match="already has a schedule"):
        await async_client.schedule(name, "@yearly", print)

    replaced.cancel()
    await async_client.schedule(name, "@yearly", lambda lock: async_client.close(), **DUE)
    await asyncio.wait([replaced])


def exit_successfully(_lock):
    sys.exit(0)


def use_closed_client(_lock):
    other = holdfast.Client("localhost:1")
    other.close()
    other.inspect("a")


async def await_canceled_task(_lock):
    task = asyncio.create_task(asyncio.sleep(600))
    task.cancel()
    await task


def assert_given_up(errors, cause):
    # The node's report that the run was given up can overtake the error of its last attempt.
    assert sorted(type(error).__name__ for error in errors) == ["RunMissed", "RuntimeError", "RuntimeError"]
    assert re.match(f"the work ended with {cause}", str(errors[0]))


@pytest.mark.parametrize(
    ("work", "cause"),
    [(exit_successfully, r"SystemExit\(0\).*standalone_mode=False"), (use_closed_client, "ClientClosed")],
)
def test_work_that_interrupts_itself_uses_up_its_attempts(client, name, work, cause):
    errors = []
    client.schedule(name, "@yearly", work, on_error=errors.append, max_attempts=2, **DUE)
    until(lambda: len(errors) >= 3)
    assert_given_up(errors, cause)


@pytest.mark.parametrize(
    ("work", "cause"), [(await_canceled_task, "CancelledError"), (use_closed_client, "ClientClosed")]
)
async def test_async_work_that_interrupts_itself_uses_up_its_attempts(async_client, name, work, cause):
    errors = []
    scheduling = async_client.schedule(name, "@yearly", work, on_error=errors.append, max_attempts=2, **DUE)
    task = asyncio.create_task(scheduling)
    await until_async(lambda: len(errors) >= 3)
    assert_given_up(errors, cause)
    await async_client.close()
    await task


def test_the_end_of_asyncio_run_interrupts_a_run_and_uses_no_attempt(url, operator, name, caplog):
    client = holdfast.AsyncClient(url, ttl=600, timeout=600)
    started = asyncio.Event()

    async def work(_lock):
        started.set()
        await asyncio.Future()

    async def main():
        task = asyncio.create_task(client.schedule(name, "@yearly", work, drain=0, **DUE))
        await started.wait()
        return task

    asyncio.run(main())
    wait_for_background_claims(name)
    assert caplog.text == ""
    assert operator.counted_failures(name) == [False]
