"""A later call neither commits nor waits forever for what an interrupted call has left in its SQLAlchemy session."""

import contextlib
import threading
from datetime import UTC, datetime, timedelta

import pytest
import sqlalchemy.orm

import holdfast
from holdfast.postgres import guard_sql, guard_transaction
from support.waiting import TIMEOUT, until

release = pytest.mark.release


class Billing:
    """Writes four invoices in one transaction. Its first call stops after two, and does not roll back."""

    def __init__(self, engine, *, raises):
        self._engine = engine
        self._raises = raises
        self._session = sqlalchemy.orm.scoped_session(sqlalchemy.orm.sessionmaker(engine))
        self._has_committed = threading.Event()
        self.first_lock = None

    def work(self, lock):
        if self._has_committed.is_set():
            return
        # The idle timeout would also end the abandoned transaction.
        guard_transaction(self._session(), lock, idle_timeout=None)
        self._session.execute(sqlalchemy.text("INSERT INTO invoices VALUES (1), (2)"))
        if self.first_lock is None:
            self.first_lock = lock
            lock.lost.wait()
            if self._raises:
                lock.check()
            return
        self._session.execute(sqlalchemy.text("INSERT INTO invoices VALUES (3), (4)"))
        self._session.commit()
        self._has_committed.set()

    def committed_invoices(self):
        assert self._has_committed.wait(TIMEOUT)
        with self._engine.connect() as connection:
            return sorted(connection.exec_driver_sql("SELECT number FROM invoices").scalars())


@pytest.fixture(params=["returns", pytest.param("raises", marks=release)])
def billing(request, postgres, monkeypatch, only_client_collects):
    monkeypatch.setattr("holdfast._recipes.work_threads._THREAD_AGE_MAX", 86_400)
    engine = sqlalchemy.create_engine(postgres.url.replace("postgresql:", "postgresql+psycopg2:"))
    with engine.begin() as connection:
        connection.exec_driver_sql(guard_sql(), execution_options={"no_parameters": True})
        connection.exec_driver_sql("DROP TABLE IF EXISTS invoices; CREATE TABLE invoices (number int)")
    yield Billing(engine, raises=request.param == "raises")
    engine.dispose()


@pytest.fixture(params=["partitions", pytest.param("schedule", marks=release)])
def start(request, client, name):
    if request.param == "partitions":
        return lambda work, **options: client.partitions(name, 1, work, retry_delay=0.01, **options)
    due = datetime.now(UTC) - timedelta(minutes=1)
    cron = f"{due.minute} {due.hour} * * *"
    return lambda work, **options: client.schedule(name, cron, work, catch_up=3600, retry_delay=0, **options)


@pytest.mark.parametrize("command", ["revoke", pytest.param("break", marks=release)])
def test_after_an_operator_has_taken_the_lock(billing, start, operator, command):
    start(billing.work, ttl=12)
    lock = until(lambda: billing.first_lock)
    operator.send(command, lock.name, token=lock.token)
    assert billing.committed_invoices() == [1, 2, 3, 4]


@release
def test_after_the_lease_has_run_out(billing, start, clock):
    clock.start()
    start(billing.work, ttl=12)
    until(lambda: billing.first_lock)
    clock.advance(13)
    assert billing.committed_invoices() == [1, 2, 3, 4]


@release
def test_after_the_maximum_hold_time(billing, start):
    start(billing.work, ttl=6, max_hold=6)
    assert billing.committed_invoices() == [1, 2, 3, 4]


@release
def test_after_the_partition_has_moved_away_and_back(billing, client, name):
    client.partitions(name, 2, lambda lock: billing.work(lock) if lock.partition == 1 else lock.lost.wait(), ttl=12)
    until(lambda: billing.first_lock)
    has_moved = threading.Event()
    with client.partitions(name, 2, lambda lock: has_moved.set(), ttl=12):
        assert has_moved.wait(TIMEOUT)
    assert billing.committed_invoices() == [1, 2, 3, 4]


def test_after_the_work_has_caught_the_loss_of_an_inner_lock(billing, client, name, operator):
    def work(lock):
        with contextlib.suppress(holdfast.LockLost), client.lock(f"{name}-inner", ttl=6) as inner:
            billing.work(inner)

    client.partitions(name, 1, work, retry_delay=0.01)
    operator.send("revoke", until(lambda: billing.first_lock).name)
    assert billing.committed_invoices() == [1, 2, 3, 4]
