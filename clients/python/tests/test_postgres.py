"""The PostgreSQL guard with real database libraries."""

import contextlib
import copy
from types import SimpleNamespace
from unittest import mock

import asyncpg
import psycopg
import psycopg2
import pytest
import sqlalchemy.orm
from django.db.migrations import RunSQL
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

import holdfast
from holdfast.postgres import guard_errors, guard_sql, guard_transaction, guard_transaction_async
from support.waiting import TIMEOUT, in_thread, until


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


def mock_multi_lock(resource):
    """A multi-lock whose token for `resource` is 1. That lock is its second, also by name."""
    lock = mock.Mock(spec=holdfast.Lock, token=3, mode="exclusive", tokens={f"a/{resource}": 3, resource: 1})
    lock.name = f"a/{resource}"
    return lock


def assert_fences(connection, begin, resource):
    with begin():
        guard_transaction(connection, resource=resource, token=2)
    with pytest.raises(holdfast.StaleToken, match=r"^token_stale"), begin():
        guard_transaction(connection, resource=resource, token=1)
    with pytest.raises(holdfast.StaleToken, match=f"stale for {resource}:"), begin():
        guard_transaction(connection, mock_multi_lock(resource))


async def assert_fences_async(connection, begin, resource):
    async with begin():
        await guard_transaction_async(connection, resource=resource, token=2)
    with pytest.raises(holdfast.StaleToken, match=r"^token_stale"):
        async with begin():
            await guard_transaction_async(connection, resource=resource, token=1)
    with pytest.raises(holdfast.StaleToken, match=f"stale for {resource}:"):
        async with begin():
            await guard_transaction_async(connection, mock_multi_lock(resource))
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


def test_a_permit_of_a_semaphore_is_rejected(client, connection, name):
    with client.lock(name, limit=2) as permit, pytest.raises(ValueError, match="only an exclusive lock"):
        guard_transaction(connection, permit)


def recorded_by(connection, lock, **options):
    """Returns the resources and tokens that one call of the guard records, in the order in which it locks them."""
    with connection.transaction(force_rollback=True):
        guard_transaction(connection, lock, **options)
        # The system columns say which transaction wrote a row, and with which of its commands.
        written = "SELECT resource, fencing_token FROM holdfast_tokens WHERE xmin = pg_current_xact_id()::xid"
        return connection.execute(f"{written} ORDER BY cmin::text::int").fetchall()


@pytest.mark.parametrize("taken", ["a", "b", "c"])
def test_a_multi_lock_is_stale_once_any_of_its_locks_has_a_new_holder(client, connection, name, taken):
    with client.lock_all([f"{name}/b", f"{name}/c", f"{name}/a"]) as former, connection.transaction():
        guard_transaction(connection, former)
    with client.lock(f"{name}/{taken}") as successor, connection.transaction():
        guard_transaction(connection, successor)
    with pytest.raises(holdfast.StaleToken, match=f"stale for {name}/{taken}:"), connection.transaction():
        guard_transaction(connection, former)


def test_the_locks_of_a_multi_lock_are_checked_in_the_order_of_their_utf8_bytes(client, connection, name):
    # A locale would put "a" before "Z", and UTF-16 would put the emoji before the fullwidth tilde.
    names = [f"{name}/{suffix}" for suffix in ("10", "9", "Z", "a", "\uff5e", "\U0001f600")]
    with client.lock_all(reversed(names)) as lock:
        assert recorded_by(connection, lock) == [(each, lock.tokens[each]) for each in names]


async def test_all_64_locks_of_an_asyncio_multi_lock_are_checked(async_client, connection, name):
    async with async_client.lock_all(f"{name}/{number}" for number in range(64)) as lock:
        assert recorded_by(connection, lock) == sorted(lock.tokens.items())


def test_an_explicit_resource_is_the_only_one_checked(client, connection, name):
    first, second, other = f"{name}/a", f"{name}/b", f"{name}/other"
    with client.lock_all([first, second]) as lock:
        assert lock.tokens[second] != lock.token
        assert recorded_by(connection, lock, resource=first) == [(first, lock.token)]
        assert recorded_by(connection, lock, resource=second) == [(second, lock.tokens[second])]
        assert recorded_by(connection, lock, resource=other) == [(other, lock.token)]
        assert recorded_by(connection, lock, resource=second, token=7) == [(second, 7)]
        with pytest.raises(ValueError, match="resource must be the name of the lock"):
            guard_transaction(connection, lock, resource=[first, second])


def test_an_explicit_token_replaces_only_that_of_the_first_lock(client, connection, name):
    first, second = f"{name}/b", f"{name}/a"
    with client.lock_all([first, second]) as lock:
        assert recorded_by(connection, lock, token=2**40) == [(second, lock.tokens[second]), (first, 2**40)]
        assert lock.tokens[first] == lock.token


@pytest.fixture
def multi_lock(client, name):
    """A held multi-lock, in which `name` is not the first lock."""
    with client.lock_all([f"{name}/first", name]) as lock:
        yield lock


def guard_and_commit(connection, lock=None, **options):
    with connection.transaction():
        guard_transaction(connection, lock, **options)


@pytest.mark.parametrize("passes_lock", [False, True])
def test_the_first_token_of_a_multi_lock_is_accepted_for_its_other_locks(connection, multi_lock, name, passes_lock):
    lock = multi_lock if passes_lock else None
    with connection.transaction():
        guard_transaction(connection, multi_lock)
        guard_transaction(connection, lock, resource=name, token=multi_lock.token)
    assert recorded_by(connection, lock, resource=name, token=multi_lock.token) == [(name, multi_lock.tokens[name])]


async def test_the_first_token_of_an_asyncio_multi_lock_is_accepted_too(async_client, postgres, connection, name):
    async with asyncpg.create_pool(postgres.url, min_size=1, max_size=1) as pool, pool.acquire() as pooled:
        async with async_client.lock_all([f"{name}/first", name]) as lock, pooled.transaction():
            await guard_transaction_async(pooled, lock)
            await guard_transaction_async(pooled, resource=name, token=lock.token)
        recorded = await pooled.fetchval("SELECT fencing_token FROM holdfast_tokens WHERE resource = $1", name)
    assert recorded == lock.tokens[name]


def test_the_first_token_is_recorded_until_the_resource_has_seen_its_own(connection, multi_lock, name):
    for _ in range(2):
        assert recorded_by(connection, None, resource=name, token=multi_lock.token) == [(name, multi_lock.token)]
        guard_and_commit(connection, resource=name, token=multi_lock.token)


def test_the_first_token_never_yields_to_a_lower_one(connection, name):
    lock = mock_multi_lock(name)
    guard_and_commit(connection, lock)
    assert recorded_by(connection, lock, resource=name, token=lock.token) == [(name, lock.token)]


def test_the_first_token_is_accepted_after_waiting_for_a_parallel_transaction(postgres, connection, multi_lock, name):
    guard_and_commit(connection, resource=name, token=multi_lock.token)
    with psycopg.connect(postgres.url, autocommit=True) as parallel:
        is_blocked = f"SELECT pg_blocking_pids({parallel.info.backend_pid}) <> '{{}}'"
        with connection.transaction():
            guard_transaction(connection, multi_lock, idle_timeout=None)
            guarded = in_thread(guard_and_commit, parallel, resource=name, token=multi_lock.token)
            until(lambda: connection.execute(is_blocked).fetchone()[0])
        assert guarded.exception(TIMEOUT) is None


@pytest.mark.parametrize("is_reader", [False, True])
def test_the_first_token_is_stale_once_the_other_lock_has_a_new_holder(client, connection, name, is_reader):
    with client.lock_all([f"{name}/first", name]) as former:
        guard_and_commit(connection, former)
    with client.lock(name, shared=is_reader) as successor:
        guard_and_commit(connection, successor, token=successor.reading_token if is_reader else None)
    with pytest.raises(holdfast.StaleToken, match=f"token {former.token} is stale"):
        guard_and_commit(connection, former, resource=name, token=former.token)


def test_a_former_holder_is_stale_while_its_process_holds_the_locks_again(client, connection, name):
    names = [f"{name}/first", name]
    with client.lock_all(names) as former:
        guard_and_commit(connection, former)
    with client.lock_all(names) as successor:
        guard_and_commit(connection, successor)
        for lock in (None, former, successor):
            with pytest.raises(holdfast.StaleToken):
                guard_and_commit(connection, lock, resource=name, token=former.token)


def test_the_first_token_needs_only_the_documented_privileges(connection, multi_lock, name):
    guard_and_commit(connection, multi_lock)
    with connection.transaction(force_rollback=True):
        connection.execute("CREATE ROLE app")
        connection.execute("REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA public FROM PUBLIC")
        connection.execute("GRANT SELECT, INSERT, UPDATE ON holdfast_tokens TO app")
        connection.execute("GRANT EXECUTE ON FUNCTION holdfast_guard, holdfast_guard_transaction TO app")
        connection.execute("SET LOCAL ROLE app")
        guard_transaction(connection, resource=name, token=multi_lock.token)
        assert connection.execute("SELECT current_user").fetchone() == ("app",)


@pytest.mark.parametrize("names_resource", [False, True])
def test_a_call_without_a_token_searches_neither_the_held_locks_nor_the_table(multi_lock, name, names_resource):
    driver = mock.Mock(spec=["cursor"])
    with mock.patch("holdfast.postgres.open_claims") as open_claims:
        guard_transaction(driver, multi_lock, resource=name if names_resource else None)
    open_claims.assert_not_called()
    [statement] = driver.cursor().execute.call_args.args
    assert "holdfast_tokens" not in statement


class FakeLock(holdfast.Lock):
    def __init__(self):
        pass


@pytest.mark.parametrize(
    "create",
    [
        pytest.param(lambda _: mock.Mock(spec=holdfast.Lock), id="Mock"),
        pytest.param(lambda _: mock.MagicMock(spec=holdfast.AsyncLock), id="MagicMock"),
        pytest.param(lambda _: mock.create_autospec(holdfast.Lock), id="autospec of the class"),
        pytest.param(lambda _: mock.create_autospec(holdfast.Lock, instance=True), id="autospec of an instance"),
        pytest.param(lambda _: FakeLock(), id="subclass"),
        pytest.param(lambda real: mock.Mock(spec=real), id="Mock of a held lock"),
        pytest.param(mock.create_autospec, id="autospec of a held lock"),
        pytest.param(copy.copy, id="copy of a held lock"),
    ],
)
def test_a_mock_needs_only_a_name_a_token_and_a_mode(client, connection, name, create):
    with client.lock(f"{name}/real") as real:
        lock = create(real)
    lock.name, lock.token, lock.mode = name, 34, "exclusive"
    assert recorded_by(connection, lock) == [(name, 34)]
    assert recorded_by(connection, lock, resource=f"{name}/other") == [(f"{name}/other", 34)]


@pytest.mark.parametrize("lock", [34, SimpleNamespace(name="orders", token=34, mode="exclusive")])
def test_an_object_that_is_not_a_lock_is_rejected(connection, lock):
    with pytest.raises(TypeError, match="lock must be a held lock"):
        guard_transaction(connection, lock)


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
