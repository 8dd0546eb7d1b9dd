"""Guarded transactions that begin inside another. They have no idle timeout, so a wait for the outer one hangs."""

import asyncio
import contextlib

import asyncpg
import psycopg
import psycopg.rows
import pytest
import sqlalchemy.orm
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine

import holdfast
from holdfast.postgres import guard_sql, guard_transaction, guard_transaction_async
from support.waiting import TIMEOUT, in_thread, until


@pytest.fixture(autouse=True)
def admin(postgres):
    with psycopg.connect(postgres.url, autocommit=True) as connection:
        connection.execute(guard_sql())
        yield connection


def raises_nested():
    return pytest.raises(holdfast.HoldfastError, match=r"^nested_transaction: .* use the outer transaction")


@contextlib.contextmanager
def guarded(url, resource, token=34, **options):
    with psycopg.connect(url, **options) as connection:
        guard_transaction(connection, resource=resource, token=token, idle_timeout=None)
        yield connection


@contextlib.asynccontextmanager
async def guarded_async(pool, resource):
    async with pool.acquire() as connection, connection.transaction():
        await guard_transaction_async(connection, resource=resource, token=34, idle_timeout=None)
        yield connection


def commit(url, resource, token=34):
    with guarded(url, resource, token):
        pass


async def commit_async(pool, resource, statement="SELECT"):
    async with guarded_async(pool, resource) as connection:
        await connection.execute(statement)


@pytest.fixture
async def pool(postgres):
    async with asyncpg.create_pool(postgres.url, min_size=1) as pool:
        yield pool


def is_one_waiting(admin):
    return admin.execute("SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'").rowcount > 0


@pytest.mark.parametrize("factory", [psycopg.rows.tuple_row, psycopg.rows.dict_row, psycopg.rows.scalar_row])
def test_a_nested_transaction_is_rejected_with_any_kind_of_row(postgres, name, factory):
    with guarded(postgres.url, name, row_factory=factory), raises_nested():
        commit(postgres.url, name)
    commit(postgres.url, name)


def test_a_transaction_for_one_lock_is_rejected_inside_that_of_its_multi_lock(postgres, admin, client, name):
    with client.lock_all([f"{name}/first", name]) as lock, admin.transaction():
        guard_transaction(admin, lock, idle_timeout=None)
        for token in (lock.tokens[name], lock.token):
            with raises_nested():
                commit(postgres.url, name, token)


def test_a_nested_session_of_sqlalchemy_is_rejected(postgres, name):
    engine = sqlalchemy.create_engine(postgres.url.replace("postgresql:", "postgresql+psycopg2:"))
    sessions = sqlalchemy.orm.sessionmaker(engine)
    with sessions.begin() as outer:
        guard_transaction(outer, resource=name, token=34, idle_timeout=None)
        with raises_nested(), sessions.begin() as inner:
            guard_transaction(inner, resource=name, token=34)
    engine.dispose()


async def test_a_nested_async_session_of_sqlalchemy_is_rejected(postgres, name):
    engine = create_async_engine(postgres.url.replace("postgresql:", "postgresql+asyncpg:"))
    sessions = async_sessionmaker(engine)
    async with sessions.begin() as outer, sessions.begin() as inner:
        await guard_transaction_async(outer, resource=name, token=34, idle_timeout=None)
        with raises_nested():
            await guard_transaction_async(inner, resource=name, token=34)
    await engine.dispose()


def test_a_nested_block_of_django_shares_the_transaction(postgres, django_db, name):
    with django_db.transaction.atomic():
        guard_transaction(django_db.connection, resource=name, token=34, idle_timeout=None)
        with django_db.transaction.atomic():
            guard_transaction(django_db.connection, resource=name, token=34, idle_timeout=None)
        with raises_nested():
            commit(postgres.url, name)


async def test_a_nested_transaction_is_rejected_in_the_same_task_and_in_its_children(postgres, pool, name):
    async with guarded_async(pool, name):
        with raises_nested():
            await commit_async(pool, name)
        with raises_nested():
            await asyncio.gather(commit_async(pool, name))
        with raises_nested():
            await asyncio.to_thread(commit, postgres.url, name)


def test_a_nested_transaction_can_guard_another_resource_or_another_database(postgres, admin, name):
    admin.execute("CREATE DATABASE nesting")
    other_url = postgres.url.removesuffix("postgres") + "nesting"
    with psycopg.connect(other_url) as other:
        other.execute(guard_sql())
    with guarded(postgres.url, name):
        commit(postgres.url, f"{name}/other")
        commit(other_url, name)
        with raises_nested():
            commit(postgres.url, name)


def test_a_parallel_thread_waits(postgres, admin, name):
    with guarded(postgres.url, name):
        parallel = in_thread(commit, postgres.url, name)
        until(lambda: is_one_waiting(admin))
    assert parallel.exception(TIMEOUT) is None


async def test_parallel_tasks_wait_for_each_other_and_for_their_parent(pool, name):
    slow = "SELECT pg_sleep(0.7)"
    await commit_async(pool, name)
    children = asyncio.gather(commit_async(pool, name, slow), commit_async(pool, name, slow))
    await commit_async(pool, name, slow)
    await children


async def test_a_task_that_outlives_a_transaction_can_begin_its_own(pool, name):
    ended = asyncio.Event()

    async def follow():
        await ended.wait()
        await commit_async(pool, name)

    async with guarded_async(pool, name):
        follower = asyncio.create_task(follow())
    ended.set()
    await follower


async def test_a_child_task_waits_while_the_outer_transaction_is_busy(pool, name):
    async with pool.acquire() as connection:
        await connection.execute("BEGIN")
        await guard_transaction_async(connection, resource=name, token=34)
        follower = asyncio.create_task(commit_async(pool, name))
        await connection.execute("SELECT pg_sleep(1.5); COMMIT")
    await follower


def test_a_transaction_follows_an_outer_one_that_commits_during_its_first_pause(postgres, name, monkeypatch):
    with guarded(postgres.url, name) as outer:
        monkeypatch.setattr("holdfast.postgres.sleep", lambda _: outer.commit())
        commit(postgres.url, name)


def test_a_transaction_does_not_follow_an_outer_one_that_the_server_ends_meanwhile(postgres, admin, name, monkeypatch):
    with contextlib.closing(psycopg.connect(postgres.url)) as outer:
        guard_transaction(outer, resource=name, token=34, idle_timeout=None)
        terminate = f"SELECT pg_terminate_backend({outer.info.backend_pid})"
        monkeypatch.setattr("holdfast.postgres.sleep", lambda _: admin.execute(terminate))
        with raises_nested():
            commit(postgres.url, name)


def test_a_later_holder_waits_for_a_session_that_was_left_open(postgres, admin, name):
    with guarded(postgres.url, name) as abandoned:
        in_thread(lambda: (until(lambda: is_one_waiting(admin)), abandoned.rollback()))
        commit(postgres.url, name, token=35)


def test_a_retry_waits_for_a_broken_connection_that_the_server_has_not_noticed(postgres, admin, name):
    class BrokenConnection:
        closed = False

    with psycopg.connect(postgres.url) as session:
        broken = BrokenConnection()
        broken.cursor = session.cursor
        guard_transaction(broken, resource=name, token=34, idle_timeout=None)
        broken.closed = True
        in_thread(lambda: (until(lambda: is_one_waiting(admin)), session.rollback()))
        commit(postgres.url, name)
