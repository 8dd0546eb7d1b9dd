"""The clock that deadlines are measured on, durations, and the delay between retries."""

import random
import sys
import time
from datetime import timedelta

type Duration = float | timedelta
"""A number of seconds, or a `timedelta`."""

CLOCK_CHECK_INTERVAL = 0.5
"""The longest sleep between two readings of the clock. Timers do not count the time that the machine is suspended."""


def now() -> float:
    """Reads a monotonic clock that keeps counting while the machine is suspended, unlike `time.monotonic()`."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    elif sys.platform == "darwin":  # noqa: RET505 - mypy understands only this form of a platform check
        return time.clock_gettime(time.CLOCK_MONOTONIC)
    else:
        return time.monotonic()


def check_interval(*, threads: int) -> float:
    """Returns the sleep for one of many background threads, so that their wakeups do not fill the GIL."""
    return CLOCK_CHECK_INTERVAL * max(1, threads / 200)


def waiting_check_interval(*, threads: int) -> float:
    """Like `check_interval`, for threads that are notified of every change, and wake up only as a precaution."""
    return check_interval(threads=10 * threads)


def measure_gil_wait() -> float:
    """Gives up the GIL for a moment, and returns how long it took to get it back."""
    began = time.monotonic()
    time.sleep(0.001)
    return time.monotonic() - began


def seconds(option: str, duration: Duration, minimum: float = 0, maximum: float = 86_400) -> float:
    """Converts the value of an option to seconds, and checks its range."""
    value = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError(f"{option} must be a number of seconds or a timedelta, not {duration!r}")
    if not minimum <= value <= maximum:
        raise ValueError(f"{option} must be from {minimum:g} to {maximum:g} seconds, not {value:g}")
    return value


def backoff(failures: int, *, first: float, longest: float) -> float:
    """Returns an exponential delay with jitter, so that clients that failed together do not retry together."""
    return min(longest, first * 2.0 ** min(failures - 1, 30)) * random.uniform(0.5, 1)
