"""Runs of a job that one client executes."""

import datetime
import re
import sys

import pytest

import holdfast
from support.waiting import in_thread, until

pytestmark = pytest.mark.usefixtures("clock")


def test_a_standby_takes_over_a_failed_run_and_later_callers_learn_who_completed_it(url, operator, name, gate):
    attempts = []

    def work(lock):
        attempts.append((lock.run, lock.attempt))
        if lock.attempt == 1:
            gate.wait()
            raise OSError("disk\n\x00\ud800 full" + "!" * 999)
        return 42

    def run_as(owner):
        with holdfast.Client(url, ttl=600) as client:
            return client.once(name, datetime.date(2027, 1, 31), work, owner=owner, retry_delay=0)

    first = in_thread(run_as, "a")
    until(lambda: attempts)
    second = in_thread(run_as, "b")
    operator.wait_until_queued(name)
    third = in_thread(run_as, "c")
    operator.wait_until_queued(name, 2)
    gate.set()

    assert isinstance(first.exception(), OSError)
    assert second.result() == holdfast.OnceResult(ran=True, result=42, owner="b")
    assert third.result() == holdfast.OnceResult(ran=False, result=None, owner="b")
    assert attempts == [("2027-01-31", 1), ("2027-01-31", 2)]
    [run] = operator.runs(name)
    [failure] = run["failures"]
    assert run["state"] == "done"
    assert re.fullmatch("OSError: disk full!+", failure["cause"])


def test_a_shutdown_uses_no_attempt_of_a_run_but_a_failure_does(client, operator, name):
    def attempt(work):
        client.once(name, "only", work, max_attempts=2, retry_delay=0)

    def interrupt(_lock):
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        attempt(interrupt)
    with pytest.raises(SystemExit, match="0"):
        attempt(lambda _lock: sys.exit(0))
    with pytest.raises(SystemExit, match="3"):
        attempt(lambda _lock: sys.exit(3))
    with pytest.raises(ZeroDivisionError):
        attempt(lambda _lock: 1 / 0)
    with pytest.raises(holdfast.AttemptsExhausted, match=r"^attempts_exhausted"):
        attempt(print)
    assert operator.counted_failures(name) == [False, False, True, True]


def test_closing_the_client_uses_no_attempt_of_a_run(client, operator, name):
    with pytest.raises(holdfast.ClientClosed):
        client.once(name, "only", lambda _lock: client.close())
    assert operator.counted_failures(name) == [False]
