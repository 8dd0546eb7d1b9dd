"""The Python client of Holdfast: distributed locks, semaphores, leader election and run-once jobs.

    with holdfast.Client() as client, client.lock("invoices") as lock:
        write(fencing_token=lock.token)

`Client` blocks, and `AsyncClient` is for asyncio. `holdfast.postgres` checks fencing tokens in PostgreSQL.
"""

from ._asyncio import AsyncClient, AsyncLock
from ._blocking import Client, Lock
from ._blocks import AsyncBlock, AsyncLockBlock, Block, LockBlock
from ._clock import now
from ._core import OnceResult
from ._election import Leader
from ._errors import (
    AccessDenied,
    AttemptsExhausted,
    ClientClosed,
    HoldfastError,
    LockBusy,
    LockLost,
    StaleToken,
    Unavailable,
)
from ._inspection import Holder, LockInfo, Waiter
from ._options import HoldOptions, LockOptions, RunOptions

__version__ = "0.7.0"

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
    "RunOptions",
    "StaleToken",
    "Unavailable",
    "Waiter",
    "now",
]
