"""The options of an acquire, and their conversion to the fields of the HTTP API."""

import inspect
import json
import math
from collections.abc import Iterable, Mapping
from datetime import date, datetime
from typing import Any, TypedDict

from ._clock import Duration, seconds
from ._transport import Json, lock_path


class HoldOptions(TypedDict, total=False):
    """The options of every call that acquires a lock."""

    ttl: Duration
    """How long the lock outlives a crashed holder. Default: the client's `ttl`."""
    max_hold: Duration | None
    """The grant ends after this time, regardless of renewals."""
    min_hold: Duration | None
    """The lock stays unavailable to others for this long after the grant, even if it is released earlier."""
    lock_delay: Duration | None
    """The lock stays unavailable for this long after its holder has lost it without releasing it."""
    owner: str
    """The name under which operators see the request. Default: the client's `owner`."""
    metadata: Mapping[str, Any] | None
    """JSON data of up to 4 KiB that other clients can read."""


class LockOptions(HoldOptions, total=False):
    """The options of `lock`, `try_lock` and `acquire`."""

    shared: bool
    """Acquires the lock in shared mode, as a reader of a read-write lock."""
    limit: int | None
    """Makes the lock a semaphore with this many permits."""
    permits: int | None
    """How many permits of the semaphore to acquire. Default: 1."""


class RunOptions(HoldOptions, total=False):
    """The options of `once`."""

    max_attempts: int
    """The run is given up after this many failed attempts. Default: 3."""
    retry_delay: Duration
    """The backoff after the first failed attempt. It doubles with each further one. Default: 15 seconds."""
    keep: bool
    """Never evicts the run from the history. Use it for migrations."""


def reject_generator(work: object) -> None:
    if inspect.isgeneratorfunction(work) or inspect.isasyncgenfunction(work):
        raise TypeError("the work cannot be a generator function, because its body would run after the release")


def wait_seconds(wait: Duration | None) -> float:
    return math.inf if wait is None else seconds("wait", wait, maximum=math.inf)


def lock_fields(options: LockOptions) -> Json:
    if options.get("shared") and options.get("limit") is not None:
        raise ValueError("shared and limit cannot be combined: a lock is either a read-write lock or a semaphore")
    mode = "shared" if options.get("shared") else None
    return _fields(options, LockOptions, mode=mode, limit=options.get("limit"), permits=options.get("permits"))


def hold_fields(options: HoldOptions) -> Json:
    return _fields(options, HoldOptions)


def lock_names(names: Iterable[str]) -> list[str]:
    if isinstance(names, str):
        raise TypeError(f"a multi-lock needs a list of names, not the string {names!r}")
    listed = list(names)
    if not 0 < len(set(map(lock_path, listed))) == len(listed) <= 64:
        raise ValueError("a multi-lock needs 1 to 64 different names")
    return listed


def run_fields(run: str | date, options: RunOptions) -> Json:
    # Hosts never agree on the microseconds of a datetime, so each would execute a run of its own.
    if isinstance(run, datetime) or not isinstance(run, str | date):
        raise TypeError(f"run must be a string or a date that is the same on every host, not {run!r}")
    return _fields(
        options,
        RunOptions,
        once=run if isinstance(run, str) else run.isoformat(),
        confirm=True,
        maxAttempts=options.get("max_attempts"),
        retryMs=_milliseconds("retry_delay", options.get("retry_delay", 15)),
        keep=options.get("keep") or None,
    )


def election_fields(value: object, options: HoldOptions) -> Json:
    return _fields(options, HoldOptions, metadata=with_value(options.get("metadata"), value))


def with_value(metadata: Mapping[str, Any] | None, value: object) -> Json:
    """Returns the metadata of a leader. The cluster recognizes an election by `value` being the first field."""
    return _snapshot({"value": None, **(metadata or {})} | {"value": value})


def _fields(options: HoldOptions, kind: type, **own: object) -> Json:
    for option in options.keys() - kind.__annotations__.keys():
        raise TypeError(f"unexpected option {option!r}; the options are {', '.join(kind.__annotations__)}")
    metadata = options.get("metadata")
    fields = {
        "ttlMs": _milliseconds("ttl", options.get("ttl"), minimum=1),
        "maxHoldMs": _milliseconds("max_hold", options.get("max_hold"), minimum=1),
        "minHoldMs": _milliseconds("min_hold", options.get("min_hold")),
        "lockDelayMs": _milliseconds("lock_delay", options.get("lock_delay"), maximum=3600),
        "owner": options.get("owner"),
        "metadata": None if metadata is None else dict(metadata),
        **own,
    }
    return _snapshot({name: value for name, value in fields.items() if value is not None})


def _milliseconds(option: str, duration: Duration | None, **limits: float) -> int | None:
    return None if duration is None else math.ceil(seconds(option, duration, **limits) * 1000)


def _snapshot(fields: Json) -> Json:
    """Copies the fields, so that every retry sends the same ones. A value that is not JSON raises here."""
    text = json.dumps(fields, allow_nan=False, ensure_ascii=False, separators=(",", ":"))
    # The node enforces the exact limits, but may close the connection on a much larger body without saying why.
    if len(text.encode()) > 16_384:
        raise ValueError("the options are too large: metadata and value are limited to 4 KiB, and owner to 256 bytes")
    return dict(json.loads(text))
