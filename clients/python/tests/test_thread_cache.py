"""The threads of a client's requests are reused, and do not stay."""

import queue
import threading

import pytest

from holdfast._base import thread_cache
from support.processes import PROGRAMS, run_python
from support.waiting import TIMEOUT, until


@pytest.fixture
def cache():
    cache = thread_cache.ThreadCache()
    yield cache
    cache.close()


def thread_of_a_call(cache):
    threads = queue.SimpleQueue()
    cache.run(lambda: threads.put(threading.current_thread()), name="test")
    return threads.get(timeout=TIMEOUT)


def test_an_idle_thread_is_reused_until_the_cache_is_closed(cache, monkeypatch):
    monkeypatch.setattr(thread_cache, "_IDLE_LIMIT", 600)
    thread = thread_of_a_call(cache)
    until(lambda: cache._idle)
    assert thread_of_a_call(cache) is thread
    cache.close()
    until(lambda: not thread.is_alive())


def test_an_idle_thread_ends_by_itself(cache):
    thread = thread_of_a_call(cache)
    until(lambda: not thread.is_alive())


def test_a_call_does_not_wait_for_a_busy_thread(cache):
    barrier = threading.Barrier(4, timeout=TIMEOUT)
    for _ in range(3):
        cache.run(barrier.wait, name="test")
    assert barrier.wait() in range(4)


def test_a_thread_that_is_claimed_as_its_wait_ends_still_makes_the_call(cache):
    class LateInbox(queue.Queue):
        def get(self, block=True, timeout=None):
            if timeout is None:
                return super().get()
            cache.run(print, name=threading.current_thread().name)
            raise queue.Empty

    assert cache._next_function(LateInbox()) is print


def test_a_call_under_gevent_does_not_wait_for_the_greenlet_of_another_native_thread():
    result = run_python(PROGRAMS / "gevent_thread_pool.py")
    assert result.stdout.split() == ["True", "True"], result.stderr


@pytest.mark.parametrize("omitted", [["select"], ["select", "socket"]], ids=" and ".join)
def test_a_wait_under_gevent_lets_other_greenlets_run_without_a_patch_of(omitted):
    result = run_python(PROGRAMS / "partly_patched.py", "gevent", "ssl", *omitted)
    assert result.stdout.split() == ["True"], result.stderr


@pytest.mark.parametrize(("omitted", "warnings"), [(["select"], 0), (["select", "thread"], 1)])
def test_gevent_with_native_threads_works_and_causes_one_warning(url, name, omitted, warnings):
    result = run_python(PROGRAMS / "gevent_locks.py", url, name, *omitted)
    assert result.stdout.split() == ["held", "held"], result.stderr
    assert result.stderr.count("leak file descriptors") == warnings
