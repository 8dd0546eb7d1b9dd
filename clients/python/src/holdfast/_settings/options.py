"""The options of an acquire, and their conversion to the fields of the HTTP API."""

import inspect
import json
import math
from collections.abc import Iterable, Mapping
from datetime import date, datetime
from typing import TYPE_CHECKING, Any, TypedDict, cast

from .._base.clock import Duration, seconds
from .._base.json_object import Json
from .names import lock_path

if TYPE_CHECKING:
    from zoneinfo import ZoneInfo

_TEN_YEARS = 3650 * 86_400
_PARTITIONS_MAX = 1000
_METADATA_BYTES_MAX = 4096


class HoldOptions[Ttl = Duration](TypedDict, total=False):
    """The options of every call that acquires a lock. In a session, whose locks have no TTL, `Ttl` is `Never`."""

    ttl: Ttl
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


class LockOptions[Ttl = Duration](HoldOptions[Ttl], total=False):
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
    """The run is given up after this many failed attempts by all clients together. Default: 3."""
    retry_delay: Duration
    """The backoff after the first failed attempt. It doubles with each further one. Default: 15 seconds."""
    keep: bool
    """Never evicts the run from the history. Use it for a run that is requested at every start."""


class ScheduleOptions(RunOptions, total=False):
    """The options of `schedule`."""

    # The check for unknown options evaluates these annotations, and `ZoneInfo` is not imported at run time.
    time_zone: "str | ZoneInfo"  # noqa: UP037
    """The cron expression's time zone, or its IANA name. Default: UTC."""
    catch_up: Duration | None
    """A starting scheduler executes the latest run if that was due within this time."""
    jitter: Duration | None
    """Each run starts up to this long after its scheduled time, with the same delay on every host."""
    start_deadline: Duration | None
    """A run that has not started this long after it was due is missed. Default: when the next run is due."""
    drain: Duration | None
    """How long a stopped scheduler lets its run continue before it interrupts it. Default: no limit."""


class PartitionOptions(TypedDict, total=False):
    """The options of `partitions`. The first four are those of `HoldOptions`, for each partition."""

    ttl: Duration
    max_hold: Duration | None
    lock_delay: Duration | None
    owner: str
    max_partitions: int | None
    """The most partitions that this worker takes."""
    retry_delay: Duration
    """The delay before work is restarted. It doubles with each failure, up to 32 times. Default: 1 second."""
    healthy_after: Duration | None
    """Failures count as in a row unless the work ran for this long between them. Default: 3 minutes."""


class SessionOptions(TypedDict, total=False):
    """The options of `session` and `open_session`."""

    ttl: Duration
    """How long the session and its locks outlive a crashed process. Default: the client's `ttl`."""
    owner: str
    """The name under which operators see the session, and by default its locks. Default: the client's `owner`."""
    metadata: Mapping[str, Any] | None
    """JSON data of up to 4 KiB that other clients can read."""


class RunInSessionOptions(TypedDict, total=False):
    """The options of `run_in_session`."""

    ttl: Duration
    """How long the session and its locks outlive a crashed process. Default: the client's `ttl`."""
    owner: str
    """The name under which operators see the session, and by default its locks. Default: the client's `owner`."""
    member: str | None
    """The name of an exclusive lock that is held whenever the work runs."""
    metadata: Mapping[str, Any] | None
    """The metadata of the member lock at each join: JSON data of up to 4 KiB."""


def reject_generator(work: object) -> None:
    if inspect.isgeneratorfunction(work) or inspect.isasyncgenfunction(work):
        raise TypeError("the work cannot be a generator function, because its body would run after the release")


def check_work(work: object, *, argument: str = "lock") -> None:
    """Rejects at once what would otherwise fail only when the lock is granted, which may be days later."""
    if not callable(work):
        raise TypeError(f"the work must be a function that takes the {argument}, not {work!r}")
    reject_generator(work)
    # A decorator may supply some of the arguments in the signature that it advertises.
    if hasattr(work, "__wrapped__") or hasattr(work, "__signature__"):
        return
    try:
        signature = inspect.signature(work, follow_wrapped=False)
    except TypeError, ValueError, NameError:
        # A built-in function may have no signature, and an annotation may use an undefined name.
        return
    try:
        signature.bind(argument)
    except TypeError as error:
        message = f"the work must take the {argument} as its only argument, but {work!r} cannot: {error}"
        raise TypeError(message) from None


def wait_seconds(wait: Duration | None, *, option: str = "wait") -> float:
    return math.inf if wait is None else seconds(option, wait, maximum=math.inf)


def lock_fields(options: LockOptions[Any]) -> Json:
    if options.get("shared") and options.get("limit") is not None:
        raise ValueError("shared and limit cannot be combined: a lock is either a read-write lock or a semaphore")
    mode = "shared" if options.get("shared") else None
    return _fields(options, LockOptions, mode=mode, limit=options.get("limit"), permits=options.get("permits"))


def hold_fields(options: HoldOptions[Any]) -> Json:
    return _fields(options, HoldOptions)


def session_fields(options: SessionOptions) -> Json:
    return _fields(cast(HoldOptions, options), SessionOptions)


def reopening_fields(options: RunInSessionOptions) -> tuple[Json, Json]:
    """Returns the fields of each session, and those of the request for its member lock."""
    _check_names(options, RunInSessionOptions)
    member, metadata = options.get("member"), options.get("metadata")
    if member is not None:
        lock_path(member)
    elif metadata is not None:
        raise ValueError("metadata belongs to the member lock, so it needs the option member")
    session = _fields(cast(HoldOptions, options | {"metadata": None}), RunInSessionOptions)
    return session, {} if metadata is None else {"metadata": checked_metadata(metadata)}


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


def schedule_fields(cron: str, options: ScheduleOptions) -> tuple[Json, Json]:
    """Returns the fields that say when runs are due, and those of the request for each run."""
    if not isinstance(cron, str):
        raise TypeError(f"cron must be a string such as '30 2 * * *', not {cron!r}")
    _check_names(options, ScheduleOptions)
    _check_run_options(options)
    zone = options.get("time_zone")
    if not isinstance(zone := getattr(zone, "key", None) or zone, str | None):
        raise TypeError(f"time_zone must be a name such as 'Europe/Berlin', or a ZoneInfo, not {zone!r}")
    plan = _fields(
        {},
        HoldOptions,
        cron=cron,
        timeZone=zone,
        catchUpMs=_milliseconds("catch_up", options.get("catch_up"), maximum=_TEN_YEARS),
        jitterMs=_milliseconds("jitter", options.get("jitter"), maximum=_TEN_YEARS),
        startDeadlineMs=_milliseconds("start_deadline", options.get("start_deadline"), minimum=1, maximum=_TEN_YEARS),
    )
    run = cast(RunOptions, {name: value for name, value in options.items() if name in RunOptions.__annotations__})
    return plan, {name: value for name, value in run_fields("", run).items() if name != "once"}


def drain_seconds(options: ScheduleOptions) -> float:
    drain = options.get("drain")
    return math.inf if drain is None else seconds("drain", drain, maximum=_TEN_YEARS)


def _check_run_options(options: RunOptions) -> None:
    """Rejects at the start of a schedule what a node would reject only when the first run is due."""
    attempts, owner = options.get("max_attempts"), options.get("owner")
    if attempts is not None and (type(attempts) is not int or not 1 <= attempts <= 1000):
        raise ValueError(f"max_attempts must be an integer from 1 to 1000, not {attempts!r}")
    if owner is not None and (not isinstance(owner, str) or len(owner) > 256):
        raise ValueError(f"owner must be a string of at most 256 characters, not {owner!r}")
    checked_metadata(dict(options.get("metadata") or {}))


def checked_metadata(metadata: Mapping[str, Any]) -> Json:
    """Returns a copy, which later changes of the argument do not affect."""
    if not isinstance(metadata, Mapping):
        raise TypeError(f"metadata must be a mapping, not {metadata!r}")
    text = _compact(dict(metadata))
    if len(text.encode()) > _METADATA_BYTES_MAX:
        raise ValueError("metadata is limited to 4 KiB of JSON")
    return dict(json.loads(text))


def partition_fields(partitions: int | Iterable[str], options: PartitionOptions) -> Json:
    if isinstance(partitions, str | bool) or not isinstance(partitions, int | Iterable):
        raise TypeError(f"partitions must be a count or a list of names, not {partitions!r}")
    names = [] if isinstance(partitions, int) else list(partitions)
    for name in names:
        if not isinstance(name, str):
            raise TypeError(f"the name of a partition must be a string, not {name!r}")
    if not 1 <= (count := partitions if isinstance(partitions, int) else len(names)) <= _PARTITIONS_MAX:
        raise ValueError(f"a group must have 1 to {_PARTITIONS_MAX} partitions, not {count}")
    return ({"names": names} if names else {"count": count}) | _fields(
        cast(HoldOptions, options),
        PartitionOptions,
        maxPartitions=options.get("max_partitions"),
        retryMs=_milliseconds("retry_delay", options.get("retry_delay"), minimum=0.001),
        healthyAfterMs=_milliseconds("healthy_after", options.get("healthy_after")),
    )


def election_fields(value: object, options: HoldOptions[Any]) -> Json:
    if "value" in (options.get("metadata") or {}):
        raise ValueError("the metadata of a leader cannot have the field 'value': pass it as the option value")
    return _fields(options, HoldOptions, metadata=with_value(options.get("metadata"), value))


def with_value(metadata: Mapping[str, Any] | None, value: object) -> Json:
    """Returns the metadata of a leader. The cluster recognizes an election by `value` being the first field."""
    return _snapshot({"value": None, **(metadata or {})} | {"value": value})


def _check_names(options: Mapping[str, object], kind: type) -> None:
    for option in options.keys() - kind.__annotations__.keys():
        raise TypeError(f"unexpected option {option!r}; the options are {', '.join(kind.__annotations__)}")


def _fields(options: HoldOptions, kind: type, **own: object) -> Json:
    _check_names(options, kind)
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
    text = _compact(fields)
    # The node enforces the exact limits, but may close the connection on a much larger body without saying why.
    if len(text.encode()) > 16_384:
        raise ValueError("the options are too large: metadata and value are limited to 4 KiB, and owner to 256 bytes")
    return dict(json.loads(text))


def _compact(fields: Json) -> str:
    return json.dumps(fields, allow_nan=False, ensure_ascii=False, separators=(",", ":"))
