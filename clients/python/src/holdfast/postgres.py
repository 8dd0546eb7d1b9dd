"""The PostgreSQL guard, which rejects the writes of a former holder of a lock.

It uses the same table and functions as `holdfast/guard` for Node.js, so programs in both languages can guard one
resource. It works with the connections of psycopg, psycopg2, asyncpg, Django and SQLAlchemy, and imports none of them.
"""

import contextlib
import inspect
import math
import re
from collections.abc import Iterator
from importlib import resources
from typing import Any

from ._clock import Duration, seconds
from ._core import BaseLock
from ._errors import GuardRequired, HoldfastError, StaleToken

__all__ = ["guard_errors", "guard_sql", "guard_transaction", "guard_transaction_async"]

# This setting lasts until the transaction ends. If the next statement still sees it, a transaction is open.
_MARK_TRANSACTION = "SELECT set_config('holdfast.in_transaction', 'yes', true)"


def guard_sql() -> str:
    """Returns the SQL that installs the guard in PostgreSQL 13 or later. It is idempotent."""
    return resources.files(__package__).joinpath("guard.sql").read_text(encoding="utf-8")


def guard_transaction(
    connection: Any,
    lock: BaseLock | None = None,
    *,
    resource: str | None = None,
    token: int | None = None,
    idle_timeout: Duration | None = 10,
) -> None:
    """Checks a fencing token in the open transaction. Call it first, and let its exception abort the transaction.

    Raises StaleToken if the resource has seen a higher token. Otherwise no other holder can pass the guard until the
    transaction ends. Statements after that end are not guarded, so wait for every thread or task that uses the
    connection before you leave the transaction, also when one of them fails. Commit even if you only read, because a
    rollback discards the token.

    Args:
        connection: A DB-API or Django connection, or a SQLAlchemy connection or session.
        lock: An exclusive lock, whose name and token are the defaults for `resource` and `token`.
        idle_timeout: The server ends a session that is idle or unreachable in this transaction for this long, because a
            paused holder would block the next one. A pause inside `executemany`, `COPY` or a statement of several
            megabytes is not detected. None keeps the server's settings.
    """
    statement = _guard_statement(lock, resource, token, idle_timeout)
    if inspect.iscoroutinefunction(getattr(connection, "execute", None)):
        raise TypeError("this connection is asynchronous: await guard_transaction_async instead")
    with guard_errors():
        _fetch_row(connection, _MARK_TRANSACTION)
        _require_transaction(_fetch_row(connection, statement))


async def guard_transaction_async(
    connection: Any,
    lock: BaseLock | None = None,
    *,
    resource: str | None = None,
    token: int | None = None,
    idle_timeout: Duration | None = 10,
) -> None:
    """Like `guard_transaction`, for an asynchronous connection of psycopg, asyncpg or SQLAlchemy, or its session."""
    statement = _guard_statement(lock, resource, token, idle_timeout)
    with guard_errors():
        await _fetch_row_async(connection, _MARK_TRANSACTION)
        _require_transaction(await _fetch_row_async(connection, statement))


@contextlib.contextmanager
def guard_errors() -> Iterator[None]:
    """Converts the driver's errors for the guard's SQLSTATEs. Put it around a transaction, including its commit.

    Raises StaleToken for a stale token, and GuardRequired for an unguarded write to a table that requires the guard.
    """
    try:
        yield
    except Exception as error:
        # Django and SQLAlchemy wrap the driver's exception.
        for cause in (error, error.__cause__):
            states = (getattr(cause, "sqlstate", None), getattr(cause, "pgcode", None))
            if "LK412" in states:
                raise StaleToken("token_stale", _message(r"token \d+ is stale for .*", cause)) from error
            if "LK428" in states:
                raise GuardRequired("guard_required", _message(r"table .* requires the guard.*", cause)) from error
        raise


def _message(pattern: str, error: object) -> str:
    """Returns the server's message without the text that the driver has added."""
    found = re.search(pattern, str(error))
    return found[0] if found else str(error)


def _guard_statement(lock: BaseLock | None, resource: str | None, token: int | None, idle: Duration | None) -> str:
    if lock is not None:
        if not isinstance(lock, BaseLock):
            raise TypeError(f"lock must be a held lock, not {lock!r}; pass a bare token as resource=..., token=...")
        if token is None and lock.mode != "exclusive":
            raise ValueError("only an exclusive lock can guard a write; a reader passes token=lock.reading_token")
        resource, token = lock.name if resource is None else resource, lock.token if token is None else token
    if not isinstance(resource, str) or not resource:
        raise ValueError(f"resource must be the name of the lock, not {resource!r}")
    if type(token) is not int or not 0 < token < 2**53:
        raise ValueError(f"token must be an integer from 1 to 2**53 - 1, not {token!r}")
    # Every driver has its own placeholders, so the values are written as digits, which need no quoting.
    calls = [f"holdfast_guard(convert_from(decode('{resource.encode().hex()}', 'hex'), 'UTF8'), {token})"]
    if idle is not None:
        calls = _stall_limits(math.ceil(seconds("idle_timeout", idle) * 1000)) + calls
    return f"SELECT {', '.join(calls)} WHERE current_setting('holdfast.in_transaction', true) = 'yes'"


def _stall_limits(timeout_ms: int) -> list[str]:
    # These are the settings of holdfast_guard_transaction, which a database with an earlier guard does not have.
    settings = {"idle_in_transaction_session_timeout": timeout_ms, "tcp_user_timeout": timeout_ms}
    if timeout_ms > 0:
        keepalive_seconds = math.ceil(timeout_ms / 3000)
        settings |= {"tcp_keepalives_idle": keepalive_seconds, "tcp_keepalives_interval": keepalive_seconds}
    return [f"set_config('{name}', '{value}', true)" for name, value in settings.items()]


def _fetch_row(connection: Any, statement: str) -> object:
    if hasattr(connection, "get_bind"):  # A SQLAlchemy session.
        connection = connection.connection()
    if hasattr(connection, "exec_driver_sql"):  # A SQLAlchemy connection.
        return connection.exec_driver_sql(statement).first()
    if not hasattr(connection, "cursor"):
        raise TypeError(f"connection must be a single database connection or session, not {type(connection).__name__}")
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute(statement)
        return cursor.fetchone()


async def _fetch_row_async(connection: Any, statement: str) -> object:
    if hasattr(connection, "run_sync"):  # SQLAlchemy.
        return await connection.run_sync(_fetch_row, statement)
    if hasattr(connection, "fetchrow"):  # asyncpg.
        return await connection.fetchrow(statement)
    if not inspect.iscoroutinefunction(getattr(connection, "execute", None)):
        raise TypeError(f"connection must be a single asynchronous connection, not {type(connection).__name__}")
    return await (await connection.execute(statement)).fetchone()


def _require_transaction(row: object) -> None:
    if row is None:
        raise HoldfastError("no_transaction", "the connection is in autocommit mode: begin a transaction to guard")
