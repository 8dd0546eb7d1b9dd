"""The holders and waiters of locks, as `inspect` and `list_locks` report them. Both follow the cursor to its end."""

import urllib.parse
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from .._base.json_object import Json
from .._calls.request import Request
from .._errors import HoldfastError
from .._settings.names import lock_path

type Reader = Callable[[Request], Json]

_PAGE_SIZE = 1000


@dataclass(frozen=True)
class Holder:
    token: int
    owner: str | None
    mode: str
    metadata: dict[str, Any] | None
    held_for: float
    """The seconds since the grant."""
    revoked: bool
    sequence: int = 0
    session: str | None = None
    """The ID of its session, if it has one."""


@dataclass(frozen=True)
class Waiter:
    owner: str | None
    mode: str
    waited_for: float
    """The seconds in the queue."""
    sequence: int = 0
    session: str | None = None
    """The ID of its session, if it has one."""


@dataclass(frozen=True)
class LockInfo:
    """A lock with all its holders, in the order of their tokens, and all its waiters, in that of their requests."""

    holders: tuple[Holder, ...]
    holder_count: int
    waiters: tuple[Waiter, ...]
    waiter_count: int
    in_cooldown: bool
    """Whether a minimum hold time or a lock delay of a former holder still blocks the lock."""


@dataclass(frozen=True)
class LockSummary:
    """A lock in a listing, with all its holders."""

    name: str
    holders: tuple[Holder, ...]
    waiter_count: int
    in_cooldown: bool


def read_request(name: str, query: str = "") -> Request:
    return Request("GET", lock_path(name) + query, expect={"lock": name}, subject=("lock", name))


def read_lock(name: str, read: Reader) -> LockInfo:
    holders: list[Json] = []
    waiters: list[Json] = []
    was_shared = False
    for page in _pages_of_lock(name, read):
        is_shared = "holderCount" in page
        # The lock can change hands between two pages, and an exclusive one must never show two holders.
        if page["holders"] and not (is_shared and was_shared):
            holders.clear()
        holders += page["holders"]
        waiters += page["queue"] + page.get("waitingForSeveral", [])
        was_shared = is_shared
    granted = {each["sequence"] for each in holders}
    waiters = sorted((each for each in waiters if each["sequence"] not in granted), key=lambda each: each["sequence"])
    active = _active_holders(holders)
    return LockInfo(
        holders=active,
        holder_count=len(active),
        waiters=tuple(map(waiter_from, waiters)),
        waiter_count=len(waiters),
        in_cooldown=len(active) < len(holders),
    )


def lock_pages(prefix: str, read: Reader) -> Iterator[list[LockSummary]]:
    if not isinstance(prefix, str):
        raise TypeError(f"prefix must be a string, not {prefix!r}")
    query: Json = {"prefix": prefix, "limit": _PAGE_SIZE} if prefix else {"limit": _PAGE_SIZE}
    while True:
        page = _read_listing(query, read)
        yield [_summary(row, read) for row in page["locks"]]
        if page["cursor"] is None:
            return
        query["cursor"] = page["cursor"]


def _read_listing(query: Json, read: Reader) -> Json:
    path = "/v1/locks" + _encode(query)
    try:
        return read(Request("GET", path + "&allHolders=true"))
    except HoldfastError as error:
        if error.code != "invalid_request":
            raise
    # A node of release 2.0.0 does not know the parameter.
    return read(Request("GET", path))


def _pages_of_lock(name: str, read: Reader) -> Iterator[Json]:
    query: Json = {"limit": _PAGE_SIZE}
    while True:
        page = read(read_request(name, _encode(query)))
        yield page
        if page["cursor"] is None:
            return
        query["cursor"] = page["cursor"]


def _summary(row: Json, read: Reader) -> LockSummary:
    name = row["lock"]
    if row.get("holderCount", 0) > len(row["holders"]):
        lock = read_lock(name, read)
        return LockSummary(name, lock.holders, lock.waiter_count, lock.in_cooldown)
    holders = _active_holders(row["holders"])
    return LockSummary(
        name, holders, row["queueLength"] + row.get("severalCount", 0), len(holders) < len(row["holders"])
    )


def _active_holders(holders: list[Json]) -> tuple[Holder, ...]:
    """The node lists a cooldown as a holder."""
    return tuple(holder_from(each) for each in holders if each["mode"] != "resting")


def holder_from(holder: Json) -> Holder:
    return Holder(
        token=holder["token"],
        owner=holder["owner"],
        mode=holder["mode"],
        metadata=holder["metadata"],
        held_for=holder["heldMs"] / 1000,
        revoked="revoked" in holder,
        sequence=holder["sequence"],
        session=holder["session"],
    )


def waiter_from(waiter: Json) -> Waiter:
    return Waiter(waiter["owner"], waiter["mode"], waiter["waitedMs"] / 1000, waiter["sequence"], waiter["session"])


def _encode(query: Json) -> str:
    return "?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
