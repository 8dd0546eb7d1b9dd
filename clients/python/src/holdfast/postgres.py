"""The PostgreSQL guard, which rejects the writes of a former holder of a lock.

It uses the same table and functions as `holdfast/guard` for Node.js, so programs in both languages can guard one
resource. It works with the connections of psycopg, psycopg2, asyncpg, Django and SQLAlchemy, and imports none of them.
"""

import asyncio
import contextlib
import inspect
import itertools
import math
import re
from collections.abc import Iterator, Mapping
from importlib import resources
from time import sleep
from typing import Any

from ._base.clock import Duration, seconds
from ._core import BaseLock
from ._errors import GuardRequired, HoldfastError, StaleToken
from ._leases.claim import open_claims
from ._nesting import (
    IDENTITY_COLUMN,
    POLL_SECONDS,
    POLLS_MAX,
    REFRESH_ACTIVITY,
    OuterTransaction,
    find_outer_transactions,
    remember,
)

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

    Raises HoldfastError with the code `nested_transaction` if the call would wait for an outer transaction: one that
    this thread or task has guarded, or that its parent had guarded before starting it. The call proceeds if that
    transaction commits without being idle for half a second. Parallel transactions take turns.

    Args:
        connection: A DB-API or Django connection, or a SQLAlchemy connection or session.
        lock: An exclusive lock, whose token is checked under its name. For a multi-lock, every lock is checked, in the
            order of their names.
        resource: The only resource to check. If it names a lock of the multi-lock, that lock's own token is used.
        token: The token for `resource`, or else for `lock.name`, instead of the lock's own. While this process holds a
            multi-lock, its `lock.token` is valid for each of its locks.
        idle_timeout: The server ends a session that is idle or unreachable in this transaction for this long, because a
            paused holder would block the next one. A pause inside `executemany`, `COPY` or a statement of several
            megabytes is not detected. None keeps the server's settings.
    """
    statement, tokens = _guard_statement(lock, resource, token, idle_timeout)
    if inspect.iscoroutinefunction(getattr(connection, "execute", None)):
        raise TypeError("this connection is asynchronous: await guard_transaction_async instead")
    with guard_errors():
        _fetch_row(connection, _MARK_TRANSACTION)
        for outer in find_outer_transactions(tokens):
            _reject_nesting(connection, outer)
        row = _fetch_row(connection, statement)
    _require_transaction(row)
    remember(row, tokens, _unwrap_session(connection))


async def guard_transaction_async(
    connection: Any,
    lock: BaseLock | None = None,
    *,
    resource: str | None = None,
    token: int | None = None,
    idle_timeout: Duration | None = 10,
) -> None:
    """Like `guard_transaction`, for an asynchronous connection of psycopg, asyncpg or SQLAlchemy, or its session."""
    statement, tokens = _guard_statement(lock, resource, token, idle_timeout)
    with guard_errors():
        await _fetch_row_async(connection, _MARK_TRANSACTION)
        for outer in find_outer_transactions(tokens):
            await _reject_nesting_async(connection, outer)
        row = await _fetch_row_async(connection, statement)
    _require_transaction(row)
    is_session = hasattr(connection, "sync_session")
    remember(row, tokens, await connection.run_sync(_unwrap_session) if is_session else connection)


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


def _reject_nesting(connection: Any, outer: OuterTransaction) -> None:
    if _fetch_row(connection, outer.select_if("in progress")) is None:
        return
    for poll in itertools.count(1):
        sleep(POLL_SECONDS)
        _fetch_row(connection, REFRESH_ACTIVITY)
        is_busy = poll < POLLS_MAX or _fetch_row(connection, outer.select_if_busy()) is not None
        # A rollback does not count, because it may be the idle timeout's.
        if _fetch_row(connection, outer.select_if("committed")) is not None:
            return
        if not is_busy:
            raise outer.nested_error()


async def _reject_nesting_async(connection: Any, outer: OuterTransaction) -> None:
    if await _fetch_row_async(connection, outer.select_if("in progress")) is None:
        return
    for poll in itertools.count(1):
        await asyncio.sleep(POLL_SECONDS)
        await _fetch_row_async(connection, REFRESH_ACTIVITY)
        is_busy = poll < POLLS_MAX or await _fetch_row_async(connection, outer.select_if_busy()) is not None
        if await _fetch_row_async(connection, outer.select_if("committed")) is not None:
            return
        if not is_busy:
            raise outer.nested_error()


def _guard_statement(
    lock: BaseLock | None, resource: str | None, token: int | None, idle: Duration | None
) -> tuple[str, dict[str, int]]:
    """Returns the statement that calls the guard, and the holder's token for each resource that it locks."""
    given = [(resource, token)] if lock is None else _fences_of(lock, resource, token)
    tokens = dict(_checked_fence(*fence) for fence in given)
    # The server makes the calls from left to right.
    calls = [f"holdfast_guard({_text_literal(name)}, {own})" for name, own in tokens.items()]
    if resource is not None and token is not None:
        own_token = _find_own_token(lock, resource, token)
        if own_token is not None:
            calls = [_first_token_call(resource, first_token=token, own_token=own_token)]
            tokens[resource] = own_token
    if idle is not None:
        calls = _stall_limits(math.ceil(seconds("idle_timeout", idle) * 1000)) + calls
    columns = ", ".join([IDENTITY_COLUMN, *calls])
    return f"SELECT {columns} WHERE current_setting('holdfast.in_transaction', true) = 'yes'", tokens


def _fences_of(lock: BaseLock, resource: str | None, token: int | None) -> list[tuple[str, int]]:
    """Returns the resources to check with their tokens, in the order in which their rows must be locked."""
    if not isinstance(lock, BaseLock):
        raise TypeError(f"lock must be a held lock, not {lock!r}; pass a bare token as resource=..., token=...")
    if token is None and lock.mode != "exclusive":
        raise ValueError("only an exclusive lock can guard a write; a reader passes token=lock.reading_token")
    tokens = _multi_lock_tokens(lock)
    if resource is None:
        tokens[lock.name] = lock.token if token is None else token
        # Two transactions that lock the rows in different orders can deadlock. Python sorts by code point, which is the
        # order of the UTF-8 bytes that the recipes for other languages use.
        return sorted(tokens.items())
    if token is None:
        token = next((own for name, own in tokens.items() if name == resource), lock.token)
    return [(resource, token)]


def _multi_lock_tokens(lock: BaseLock) -> dict[str, int]:
    """Returns a copy of the tokens of a multi-lock. It is empty for a single lock, whose mock needs no `tokens`."""
    tokens = getattr(lock, "tokens", None)
    return dict(tokens) if isinstance(tokens, Mapping) and len(tokens) > 1 else {}


def _checked_fence(resource: str | None, token: int | None) -> tuple[str, int]:
    if not isinstance(resource, str) or not resource:
        raise ValueError(f"resource must be the name of the lock, not {resource!r}")
    if type(token) is not int or not 0 < token < 2**53:
        raise ValueError(f"token must be an integer from 1 to 2**53 - 1, not {token!r}")
    return resource, token


def _find_own_token(lock: BaseLock | None, resource: str, token: int) -> int | None:
    """Returns the resource's own, higher token if `token` is the first of a multi-lock that includes the resource."""
    grants = [(claim.name, claim.tokens()) for claim in open_claims() if resource in claim.names]
    if lock is not None and (tokens := _multi_lock_tokens(lock)):
        grants.append((lock.name, tokens))
    for first_name, tokens in grants:
        if tokens.get(first_name) == token and tokens.get(resource, token) > token:
            return tokens[resource]
    return None


def _first_token_call(resource: str, *, first_token: int, own_token: int) -> str:
    """Checks the first token of a multi-lock, unless the same grant has already recorded the resource's own token."""
    name = _text_literal(resource)
    # The row lock makes this wait for a parallel transaction of the same holder, and read what that one has recorded.
    recorded = f"SELECT fencing_token FROM holdfast_tokens WHERE resource = {name} FOR NO KEY UPDATE"
    return f"holdfast_guard({name}, CASE ({recorded}) WHEN {own_token} THEN {own_token} ELSE {first_token} END)"


def _text_literal(text: str) -> str:
    # Every driver has its own placeholders, so the text is written as digits, which need no quoting.
    return f"convert_from(decode('{text.encode().hex()}', 'hex'), 'UTF8')"


def _stall_limits(timeout_ms: int) -> list[str]:
    # These are the settings of holdfast_guard_transaction, which a database with an earlier guard does not have.
    settings = {"idle_in_transaction_session_timeout": timeout_ms, "tcp_user_timeout": timeout_ms}
    if timeout_ms > 0:
        keepalive_seconds = math.ceil(timeout_ms / 3000)
        settings |= {"tcp_keepalives_idle": keepalive_seconds, "tcp_keepalives_interval": keepalive_seconds}
    return [f"set_config('{name}', '{value}', true)" for name, value in settings.items()]


def _unwrap_session(connection: Any) -> Any:
    """Returns the connection of a SQLAlchemy session's transaction, and any other object unchanged."""
    return connection.connection() if hasattr(connection, "get_bind") else connection


def _fetch_row(connection: Any, statement: str) -> object:
    connection = _unwrap_session(connection)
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
