"""The Python client of Holdfast: distributed locks, semaphores, leader election, scheduled jobs and partitions.

    with holdfast.Client() as client, client.lock("invoices") as lock:
        write(fencing_token=lock.token)

`Client` blocks, and `AsyncClient` is for asyncio. `holdfast.postgres` checks fencing tokens in PostgreSQL.
"""

from ._asyncio import AsyncClient, AsyncLock
from ._blocking import Client, Lock, Running
from ._blocks import AsyncBlock, AsyncLockBlock, Block, LockBlock
from ._clock import now
from ._core import OnceResult
from ._election import Leader
from ._errors import (
    AccessDenied,
    AttemptsExhausted,
    ClientClosed,
    GuardRequired,
    HoldfastError,
    LockBusy,
    LockLost,
    RunMissed,
    StaleToken,
    Unavailable,
)
from ._inspection import Holder, LockInfo, Waiter
from ._options import HoldOptions, LockOptions, PartitionOptions, RunOptions, ScheduleOptions
from ._uninterrupted import uninterrupted

__version__ = "1.3.0"

__all__ = [
    "AccessDenied",
    "AsyncBlock",
    "AsyncClient",
    "AsyncLock",
    "AsyncLockBlock",
    "AttemptsExhausted",
    "Block",
    "Client",
    "ClientClosed",
    "GuardRequired",
    "HoldOptions",
    "Holder",
    "HoldfastError",
    "Leader",
    "Lock",
    "LockBlock",
    "LockBusy",
    "LockInfo",
    "LockLost",
    "LockOptions",
    "OnceResult",
    "PartitionOptions",
    "RunMissed",
    "RunOptions",
    "Running",
    "ScheduleOptions",
    "StaleToken",
    "Unavailable",
    "Waiter",
    "now",
    "uninterrupted",
]
