"""The holders and waiters of a lock, as `inspect` reports them."""

from dataclasses import dataclass
from typing import Any

from ._transport import Call, Json, lock_path


@dataclass(frozen=True)
class Holder:
    token: int
    owner: str | None
    mode: str
    metadata: dict[str, Any] | None
    held_for: float
    """The seconds since the grant."""
    revoked: bool


@dataclass(frozen=True)
class Waiter:
    owner: str | None
    mode: str
    waited_for: float
    """The seconds in the queue."""


@dataclass(frozen=True)
class LockInfo:
    """A snapshot of a lock. Long lists are truncated, but the counts are complete."""

    holders: tuple[Holder, ...]
    holder_count: int
    waiters: tuple[Waiter, ...]
    waiter_count: int
    in_cooldown: bool
    """Whether a minimum hold time or a lock delay of a former holder still blocks the lock."""


def read_call(name: str) -> Call:
    return Call("GET", lock_path(name), expect={"lock": name}, subject=("lock", name))


def lock_info(lock: Json) -> LockInfo:
    holders = tuple(
        Holder(each["token"], each["owner"], each["mode"], each["metadata"], each["heldMs"] / 1000, "revoked" in each)
        for each in lock["holders"]
        if each["mode"] != "resting"
    )
    cooldowns = len(lock["holders"]) - len(holders)
    return LockInfo(
        holders=holders,
        holder_count=lock.get("holderCount", len(lock["holders"])) - cooldowns,
        waiters=tuple(Waiter(each["owner"], each["mode"], each["waitedMs"] / 1000) for each in lock["queue"]),
        waiter_count=lock["queueLength"],
        in_cooldown=cooldowns > 0,
    )
