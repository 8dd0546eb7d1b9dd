"""Finds the outer transactions for which a guarded transaction would wait, while they in turn wait for it.

PostgreSQL cannot see that deadlock. Its idle timeout would end the outer transaction, and the inner one would then
commit alone. A context variable remembers the transactions that this thread or task has guarded, which its child tasks
inherit. The server says whether they are still open in the same database.
"""

import contextvars
import re
import weakref
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ._errors import HoldfastError

# The context does not say whether the outer transaction waits for a child task, so a call is rejected only once the
# outer transaction has been idle for this many polls.
POLL_SECONDS = 0.05
POLLS_MAX = 10

# Identifies one installation of the guard, until its server restarts.
_INSTALLATION = (
    "hashtextextended(concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), current_database(), "
    "'holdfast_guard(text, bigint)'::regprocedure::oid), 0)"
)

# The column from which `remember` takes the identity of a transaction.
IDENTITY_COLUMN = f"concat('transaction ', pg_current_xact_id(), ' in ', {_INSTALLATION}) AS holdfast_transaction"

# Within a transaction, the server would otherwise repeat its first view of the sessions.
REFRESH_ACTIVITY = "SELECT pg_stat_clear_snapshot()::text AS cleared"

_RESOURCES_MAX = 256


@dataclass(frozen=True)
class OuterTransaction:
    installation: int
    id: int
    resource: str
    token: int
    connection: weakref.ref[Any] | None

    def select_if(self, status: str) -> str:
        """Returns a query that has a row if this is another transaction in the same database, and has the status."""
        xid = f"'{self.id}'::xid8"
        is_other = f"{_INSTALLATION} = {self.installation} AND pg_current_xact_id_if_assigned() IS DISTINCT FROM {xid}"
        return f"SELECT 1 AS found WHERE CASE WHEN {is_other} THEN pg_xact_status({xid}) = '{status}' END"

    def select_if_busy(self) -> str:
        """Returns a query that has a row if this transaction has run a statement lately, under a visible role."""
        is_recent = f"state_change > clock_timestamp() - interval '{POLL_SECONDS * POLLS_MAX} seconds'"
        return (
            f"SELECT 1 AS found FROM pg_stat_activity WHERE backend_xid = '{self.id}'::xid8::xid "
            f"AND wait_event_type IS DISTINCT FROM 'Lock' AND (state = 'active' OR {is_recent})"
        )

    def is_abandoned(self) -> bool:
        """Whether the program has given up the connection. After a network failure, the server may not know that."""
        if self.connection is None:
            return False
        connection = self.connection()
        if connection is None:
            return True
        return bool(
            connection.is_closed() if hasattr(connection, "is_closed") else getattr(connection, "closed", False)
        )

    def nested_error(self) -> HoldfastError:
        return HoldfastError(
            "nested_transaction",
            "this guarded transaction is nested in another, and would wait for that one, which has locked "
            f"{self.resource}: use the outer transaction for this work too, or start this one after it has ended",
        )


# Only the latest transaction for a resource can still have its row lock. Contexts share the tuple, so it never changes.
_guarded: contextvars.ContextVar[tuple[OuterTransaction, ...]] = contextvars.ContextVar("holdfast_guarded", default=())


def find_outer_transactions(tokens: Mapping[str, int]) -> Iterable[OuterTransaction]:
    """Returns the transactions that may still have locked one of these resources.

    A later holder is not nested. It may follow a session that was left open, and waits as for any former holder.
    """
    found = {
        (outer.installation, outer.id): outer
        for outer in _guarded.get()
        if outer.resource in tokens and tokens[outer.resource] <= outer.token and not outer.is_abandoned()
    }
    return found.values()


def remember(row: object, tokens: Mapping[str, int], connection: object) -> None:
    """Records a transaction that has passed the guard. `row` has the IDENTITY_COLUMN."""
    # The application's row factory decides whether a row is a tuple, a dictionary or an object.
    identity = re.search(r"transaction (\d+) in (-?\d+)", str(row))
    if identity is None:
        return
    xid = int(identity[1])
    installation = int(identity[2])
    reference = _weak_reference(connection)
    kept = [outer for outer in _guarded.get() if outer.installation != installation or outer.resource not in tokens]
    added = [OuterTransaction(installation, xid, resource, token, reference) for resource, token in tokens.items()]
    _guarded.set((*kept, *added)[-_RESOURCES_MAX:])


def _weak_reference(connection: object) -> weakref.ref[Any] | None:
    """A strong reference would keep a forgotten session open. The pooled connections of asyncpg allow no weak one."""
    try:
        return weakref.ref(connection)
    except TypeError:
        return None
