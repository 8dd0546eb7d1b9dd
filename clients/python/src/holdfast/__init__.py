"""The Python client of Holdfast: distributed locks, semaphores, leader election, scheduled jobs and partitions.

    with holdfast.Client() as client, client.lock("invoices") as lock:
        write(fencing_token=lock.token)

`Client` blocks, and `AsyncClient` is for asyncio. `holdfast.postgres` checks fencing tokens in PostgreSQL.
"""

from ._asyncio import AsyncClient, AsyncHolderView, AsyncLock, AsyncSession
from ._base.clock import now
from ._blocking import Client, HolderView, Lock, Running, Session
from ._blocks import AsyncBlock, AsyncLockBlock, Block, LockBlock
from ._calls.client_events import (
    ClientEvent,
    GrantEvent,
    LossEvent,
    RecoveredEvent,
    ReleaseEvent,
    RenewalLateEvent,
    UnreachableEvent,
)
from ._core import OnceResult
from ._errors import (
    AccessDenied,
    AttemptsExhausted,
    ClientClosed,
    GuardRequired,
    HoldfastError,
    LockBusy,
    LockLost,
    RunMissed,
    SessionEnded,
    StaleToken,
    Unavailable,
)
from ._leases.claim import QueuePosition
from ._recipes.inspection import Holder, LockInfo, LockSummary, Waiter
from ._recipes.observer import Leader
from ._recipes.view_changes import ViewChange, ViewHolder
from ._recipes.watch import WatchEvent
from ._settings.options import (
    HoldOptions,
    LockOptions,
    PartitionOptions,
    RunInSessionOptions,
    RunOptions,
    ScheduleOptions,
    SessionOptions,
)
from ._uninterrupted import uninterrupted

__version__ = "3.0.0"

__all__ = [
    "AccessDenied",
    "AsyncBlock",
    "AsyncClient",
    "AsyncHolderView",
    "AsyncLock",
    "AsyncLockBlock",
    "AsyncSession",
    "AttemptsExhausted",
    "Block",
    "Client",
    "ClientClosed",
    "ClientEvent",
    "GrantEvent",
    "GuardRequired",
    "HoldOptions",
    "Holder",
    "HolderView",
    "HoldfastError",
    "Leader",
    "Lock",
    "LockBlock",
    "LockBusy",
    "LockInfo",
    "LockLost",
    "LockOptions",
    "LockSummary",
    "LossEvent",
    "OnceResult",
    "PartitionOptions",
    "QueuePosition",
    "RecoveredEvent",
    "ReleaseEvent",
    "RenewalLateEvent",
    "RunInSessionOptions",
    "RunMissed",
    "RunOptions",
    "Running",
    "ScheduleOptions",
    "Session",
    "SessionEnded",
    "SessionOptions",
    "StaleToken",
    "Unavailable",
    "UnreachableEvent",
    "ViewChange",
    "ViewHolder",
    "Waiter",
    "WatchEvent",
    "now",
    "uninterrupted",
]
