"""Repeated work neither leaks the resources of its threads, nor keeps one that is broken."""

import queue
import threading
from contextvars import ContextVar
from unittest import mock

import pytest

from support.waiting import TIMEOUT, until


@pytest.fixture(params=["partitions", pytest.param("schedule", marks=pytest.mark.release)])
def repeat(request, client, name, monkeypatch):
    """Starts a worker that calls the work again and again."""
    monkeypatch.setattr("holdfast._recipes.work_threads._THREAD_AGE_MAX", 600)
    if request.param == "schedule":
        return lambda work: client.schedule(name, "*/2 * * * * *", work, retry_delay=0)
    return lambda work: client.partitions(name, 1, work, retry_delay=0.01)


def test_repeated_work_keeps_one_thread_which_ends_with_the_worker(repeat):
    threads = []
    with repeat(lambda lock: threads.append(threading.current_thread())):
        until(lambda: len(threads) >= 3)
    assert len(set(threads)) == 1
    until(lambda: not threads[0].is_alive())


def test_a_call_does_not_see_the_context_variables_of_the_previous_one(repeat):
    tenant = ContextVar("tenant", default=None)
    inherited = []

    def work(lock):
        inherited.append(tenant.get())
        tenant.set("acme")

    with repeat(work):
        until(lambda: len(inherited) >= 2)
    assert inherited[:2] == [None, None]


def test_a_broken_thread_local_resource_fails_only_one_call(repeat):
    local = threading.local()
    found_broken = []

    def work(lock):
        found_broken.append(hasattr(local, "is_broken"))
        if found_broken[-1]:
            raise ConnectionError
        local.is_broken = True

    with repeat(work):
        until(lambda: len(found_broken) >= 3)
    assert found_broken[:3] == [False, True, False]


def test_work_that_never_raises_gets_a_new_thread_after_the_maximum_age(repeat, monkeypatch):
    threads = []
    collector = mock.Mock()
    monkeypatch.setattr("holdfast._recipes.work_threads.collector", collector)
    monkeypatch.setattr("holdfast._recipes.work_threads.now", lambda: 300 * len(threads))
    with repeat(lambda lock: threads.append(threading.current_thread())):
        until(lambda: len(threads) >= 3)
        assert threads[0] is threads[1] is not threads[2]
        until(lambda: collector.count_replaced_thread.called)


def test_the_thread_of_a_partition_that_has_moved_ends(client, name, monkeypatch):
    monkeypatch.setattr("holdfast._recipes.work_threads._THREAD_AGE_MAX", 0.01)
    threads = []

    def work(lock):
        threads.append(threading.current_thread())
        lock.lost.wait()

    client.partitions(name, 2, work)
    until(lambda: len(threads) == 2)
    client.partitions(name, 2, lambda lock: lock.lost.wait())
    until(lambda: sum(thread.is_alive() for thread in threads) == 1)


@pytest.mark.parametrize("fails", [False, True])
def test_django_work_leaves_no_connection_open(repeat, django_db, fails):
    connections = []

    def work(lock):
        django_db.connection.ensure_connection()
        connections.append(django_db.connection.connection)
        if fails:
            raise KeyError

    with repeat(work):
        until(lambda: len(connections) >= 2)
    assert all(connection.closed for connection in connections)


def test_interrupted_django_work_leaves_no_connection_open(client, name, django_db):
    connections = []

    def work(lock):
        django_db.connection.ensure_connection()
        connections.append(django_db.connection.connection)
        lock.lost.wait()

    with client.partitions(name, 1, work):
        until(lambda: connections)
    assert connections[0].closed


def test_django_work_that_catches_its_errors_survives_a_restart_of_the_database(repeat, django_db, postgres):
    results = queue.SimpleQueue()
    has_restarted = threading.Event()

    def work(lock):
        try:
            with django_db.connection.cursor() as cursor:
                cursor.execute("SELECT 1")
                results.put(cursor.fetchone())
        except django_db.Error as error:
            results.put(error)
        has_restarted.wait(TIMEOUT)

    with repeat(work):
        assert results.get(timeout=TIMEOUT) == (1,)
        postgres.restart()
        has_restarted.set()
        assert results.get(timeout=TIMEOUT) == (1,)
