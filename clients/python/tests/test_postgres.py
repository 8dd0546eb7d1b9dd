"""The PostgreSQL guard with real database libraries."""

import contextlib

import asyncpg
import psycopg
import psycopg2
import pytest
import sqlalchemy.orm
from django.db.migrations import RunSQL
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

import holdfast
from holdfast.postgres import guard_errors, guard_sql, guard_transaction, guard_transaction_async


@pytest.fixture(autouse=True)
def connection(postgres):
    """A connection of psycopg to a database in which the guard is installed."""
    with psycopg.connect(postgres.url, autocommit=True) as connection:
        connection.execute(guard_sql())
        yield connection


@pytest.fixture
def engine(postgres):
    engine = sqlalchemy.create_engine(postgres.url.replace("postgresql:", "postgresql+psycopg2:"))
    yield engine
    engine.dispose()


def assert_fences(connection, begin, resource):
    with begin():
        guard_transaction(connection, resource=resource, token=2)
    with pytest.raises(holdfast.StaleToken, match=r"^token_stale"), begin():
        guard_transaction(connection, resource=resource, token=1)


async def assert_fences_async(connection, begin, resource):
    async with begin():
        await guard_transaction_async(connection, resource=resource, token=2)
    with pytest.raises(holdfast.StaleToken, match=r"^token_stale"):
        async with begin():
            await guard_transaction_async(connection, resource=resource, token=1)
    with pytest.raises(TypeError):
        guard_transaction(connection, resource=resource, token=3)


def test_psycopg2_is_fenced(postgres, name):
    with contextlib.closing(psycopg2.connect(postgres.url)) as connection:
        assert_fences(connection, lambda: connection, name)


def test_django_installs_the_guard_in_a_migration_and_is_fenced(django_db, name):
    with django_db.connection.schema_editor() as editor:
        RunSQL([guard_sql()]).database_forwards("app", editor, None, None)
    assert_fences(django_db.connection, django_db.transaction.atomic, name)


def test_a_sqlalchemy_session_is_fenced(engine, name):
    with sqlalchemy.orm.Session(engine) as session:
        assert_fences(session, session.begin, name)


def test_a_sqlalchemy_connection_is_fenced(engine, name):
    with engine.connect() as connection:
        assert_fences(connection, connection.begin, name)


async def test_async_psycopg_is_fenced(postgres, name):
    async with await psycopg.AsyncConnection.connect(postgres.url) as connection:
        await assert_fences_async(connection, connection.transaction, name)


async def test_asyncpg_is_fenced(postgres, name):
    connection = await asyncpg.connect(postgres.url)
    await assert_fences_async(connection, connection.transaction, name)
    await connection.close()


async def test_an_async_sqlalchemy_session_is_fenced(postgres, name):
    engine = create_async_engine(postgres.url.replace("postgresql:", "postgresql+asyncpg:"))
    async with AsyncSession(engine) as session:
        await assert_fences_async(session, session.begin, name)
    await engine.dispose()


def test_autocommit_is_rejected(django_db, name):
    with pytest.raises(holdfast.HoldfastError, match=r"^no_transaction"):
        guard_transaction(django_db.connection, resource=name, token=1)


def test_a_sqlalchemy_engine_is_rejected(engine, name):
    with pytest.raises(TypeError):
        guard_transaction(engine, resource=name, token=1)


async def test_an_asyncpg_pool_is_rejected(postgres, name):
    async with asyncpg.create_pool(postgres.url, min_size=1, max_size=1) as pool:
        with pytest.raises(holdfast.HoldfastError, match=r"^no_transaction"):
            await guard_transaction_async(pool, resource=name, token=1)


def test_a_reader_fences_off_earlier_writers(client, connection, name):
    with client.lock(name) as writer:
        pass
    with client.lock(name, shared=True) as reader:
        with pytest.raises(ValueError), connection.transaction():
            guard_transaction(connection, reader)
        with connection.transaction():
            guard_transaction(connection, reader, token=reader.reading_token)
    with pytest.raises(holdfast.StaleToken, match=r"^token_stale"), connection.transaction():
        guard_transaction(connection, writer)


def test_an_idle_holder_does_not_block_the_next(postgres, connection, name):
    with contextlib.closing(psycopg.connect(postgres.url)) as paused:
        guard_transaction(paused, resource=name, token=1, idle_timeout=1)
        with connection.transaction():
            guard_transaction(connection, resource=name, token=2)
        with pytest.raises(psycopg.Error):
            paused.commit()


@pytest.fixture
def insert(connection):
    """A statement that writes to a table which requires the guard for the lock `ledger`."""
    connection.execute("CREATE TABLE IF NOT EXISTS required (id int)")
    connection.execute("SELECT holdfast_require_guard('required', 'ledger')")
    return "INSERT INTO required VALUES (1)"


UNGUARDED = r"^guard_required: table required requires the guard: call holdfast_guard for 'ledger' .* transaction$"


def test_an_unguarded_write_is_named_with_each_blocking_driver(connection, engine, django_db, insert):
    with pytest.raises(holdfast.GuardRequired, match=UNGUARDED), guard_errors():
        connection.execute(insert)
    with pytest.raises(holdfast.GuardRequired, match=UNGUARDED), guard_errors(), engine.begin() as session:
        session.exec_driver_sql(insert)
    with pytest.raises(holdfast.GuardRequired, match=UNGUARDED), guard_errors():
        django_db.connection.cursor().execute(insert)


async def test_an_unguarded_write_is_named_with_asyncpg(postgres, insert):
    connection = await asyncpg.connect(postgres.url)
    with pytest.raises(holdfast.GuardRequired, match=UNGUARDED), guard_errors():
        await connection.execute(insert)
    await connection.close()


def test_a_guarded_write_and_other_errors_pass_through_guard_errors(connection, insert):
    with guard_errors(), connection.transaction():
        guard_transaction(connection, resource="ledger", token=1)
        assert connection.execute(insert).rowcount == 1
    with pytest.raises(psycopg.errors.DivisionByZero), guard_errors():
        connection.execute("SELECT 1 / 0")


@pytest.mark.parametrize("timeout", [0, 0.4, 10, 86_400])
def test_the_limits_are_those_of_the_sql_function(connection, name, timeout):
    limits = "SELECT name, setting FROM pg_settings WHERE name ~ '^(tcp_|idle_in_)' ORDER BY name"
    with connection.transaction():
        connection.execute("SELECT holdfast_guard_transaction(%s, 1, make_interval(secs => %s))", [name, timeout])
        expected = connection.execute(limits).fetchall()
    with connection.transaction():
        guard_transaction(connection, resource=name, token=1, idle_timeout=timeout)
        assert connection.execute(limits).fetchall() == expected
