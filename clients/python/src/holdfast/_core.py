"""What the blocking and the asyncio interface share: the settings, the open claims, and the state of a held lock."""

import functools
import math
import os
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from ._base.cancellation import Cancellation
from ._base.clock import Duration, now, seconds
from ._base.json_object import Json
from ._base.thread_cache import ThreadCache
from ._blocks import decorated_locks
from ._calls.client_events import Mode
from ._calls.listener import Listener, ListenerFunction, check_listener
from ._calls.request import Request
from ._calls.routing import Router
from ._calls.transport import Transport
from ._closing import Closing, SessionClosing, Wait, enter_block, wait_until_closed
from ._errors import HoldfastError, LockLost, logger
from ._leases.claim import Claim, QueueHandler
from ._leases.metadata import MetadataChange
from ._leases.protocol import LockClaim
from ._leases.session import MemberClaim, SessionClaim
from ._leases.session_protocol import member_protocol, run_session
from ._leases.states import ClientState
from ._leases.tracking.submissions import record_submissions, trace_context
from ._process import Process
from ._recipes.inspection import Reader
from ._recipes.partitions import PartitionWorker
from ._recipes.reopening import ReopeningSession
from ._recipes.schedule import Scheduler
from ._recipes.view import Mirror
from ._recipes.view_changes import ViewHolder
from ._recipes.watch import Watch, watch_query
from ._settings.credential_reader import CredentialReader
from ._settings.credentials import Credentials
from ._settings.endpoints import parse_endpoints
from ._settings.files import FilePath
from ._settings.names import lock_path
from ._settings.options import (
    HoldOptions,
    PartitionOptions,
    ScheduleOptions,
    SessionOptions,
    drain_seconds,
    hold_fields,
    lock_names,
    partition_fields,
    schedule_fields,
    session_fields,
    wait_seconds,
)


@dataclass(frozen=True)
class OnceResult[T]:
    """The result of `once`. In either case the run is done."""

    ran: bool
    """Whether this call executed the work."""
    result: T | None
    """What the work returned, or None if another client executed it."""
    owner: str | None
    """The owner name of the client that completed the run."""


def done_elsewhere[T](claim: Claim, error: HoldfastError) -> OnceResult[T]:
    """Converts the rejection of a standby to its result, and raises any other error."""
    # If the work itself raises `already_done`, the error concerns another job.
    if claim.is_taken or error.code != "already_done":
        raise error
    return OnceResult(ran=False, result=None, owner=error.details["run"]["owner"])


class BaseLocker(ABC):
    """Acquires locks. Each lock of a client has its own lease, and those of a session share one."""

    @property
    @abstractmethod
    def _client(self) -> BaseClient: ...

    @abstractmethod
    def _new_claim(self, name: str, fields: Json, wait: float) -> Claim: ...

    def _claim(self, name: str, fields: Json, wait: Duration | None, on_queued: QueueHandler | None) -> Claim:
        if not (on_queued is None or callable(on_queued)):
            raise TypeError(f"on_queued must be a function that takes the queue position, not {on_queued!r}")
        claim = self._new_claim(name, fields, wait_seconds(wait))
        claim.on_queued = on_queued
        return claim

    def _multi_claim(
        self, names: Iterable[str], options: HoldOptions[Any], wait: Duration | None, on_queued: QueueHandler | None
    ) -> Claim:
        listed = lock_names(names)
        return self._claim(listed[0], hold_fields(options) | {"locks": listed}, wait, on_queued)

    def _campaign_claim(self, name: str, fields: Json, on_queued: QueueHandler | None, *, delay: float) -> Claim:
        claim = self._claim(name, fields, None, on_queued)
        claim.is_continuous = True
        claim.metadata.is_for_leader = True
        claim.delay = delay
        return claim


class BaseClient(BaseLocker):
    # Whether the interface cancels blocks, which can leave their work running in other threads.
    _cancels_blocks = False

    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        *,
        key: str | None = None,
        key_file: FilePath | None = None,
        ca_file: FilePath | None = None,
        client_cert_file: FilePath | None = None,
        client_key_file: FilePath | None = None,
        headers: Mapping[str, str] | None = None,
        owner: str | None = None,
        ttl: Duration = 30,
        timeout: Duration = 15,
        follow_members: bool = True,
        follow_leader: bool = True,
        delegates_work: bool = True,
        listener: ListenerFunction | None = None,
    ) -> None:
        """Creates a client. It connects when it is first used, or at once if it has a listener.

        Args:
            endpoints: The URLs of all nodes, or of a gateway with any path prefix. Default: HOLDFAST_ENDPOINTS.
            key: An access key or JWT. Default: HOLDFAST_KEY.
            key_file: A file with the key, which may be replaced at any time. Default: HOLDFAST_KEY_FILE.
            ca_file: A PEM file with the only CAs to trust. Default: HOLDFAST_CA_FILE, or else the system's CAs.
            client_cert_file: A PEM file with a client certificate for a gateway. Default: HOLDFAST_CLIENT_CERT_FILE,
                if HOLDFAST_PRESENT_CLIENT_CERT is `true`.
            client_key_file: Its private key, unless that is in the same file. Default: HOLDFAST_CLIENT_KEY_FILE.
            headers: Extra HTTP headers for a gateway. Their values are never logged. Default: HOLDFAST_HEADERS.
            owner: The name under which operators see this client. Default: the host name and process ID.
            ttl: How long a lock outlives a crashed holder, unless the call gives its own `ttl`.
            timeout: How long a call is retried during an outage, in addition to its `wait`.
            follow_members: Whether to also use the addresses that the cluster reports for its members.
            follow_leader: Whether to call the leader directly. Otherwise the client stays at a node until it fails.
            delegates_work: Whether an asyncio block may hand work to the threads of tasks that it did not start.
            listener: A function that receives grants, releases, losses, late renewals and outages, in its own thread.
        """
        check_listener(listener)
        self._listener = listener
        self._endpoints = parse_endpoints(endpoints, ca_file=ca_file)
        self._credentials = Credentials(
            self._endpoints,
            key=key,
            key_file=key_file,
            ca_file=ca_file,
            client_cert_file=client_cert_file,
            client_key_file=client_key_file,
            headers=headers,
        )
        self._follow_members = follow_members
        self._follow_leader = follow_leader
        self._delegates_work = delegates_work
        self._owner = owner
        self._ttl = seconds("ttl", ttl, minimum=1)
        self._timeout = seconds("timeout", timeout)
        self._processes: dict[int, Process] = {}
        # The client may be created in another thread than the one that imported the package.
        trace_context()
        if self._cancels_blocks:
            record_submissions()
        if listener is not None:
            self._start_process()

    @property
    def _process(self) -> Process:
        return self._processes.get(os.getpid()) or self._start_process()

    def _start_process(self) -> Process:
        threads = ThreadCache()
        credentials = CredentialReader(self._credentials, threads)
        router = Router(
            self._endpoints,
            credentials,
            threads,
            follow_members=self._follow_members,
            follow_leader=self._follow_leader,
        )
        transport = Transport(router, credentials, None if self._listener is None else Listener(self._listener))
        # A child process inherits the state of its parent.
        state = max((each.state for each in list(self._processes.values())), default=ClientState.OPEN)
        process = self._processes.setdefault(os.getpid(), Process(transport, threads, state))
        if process.transport is transport and state is ClientState.OPEN:
            transport.start_listening()
        return process

    @property
    def _client(self) -> BaseClient:
        return self

    def _new_claim(self, name: str, fields: Json, wait: float) -> Claim:
        return LockClaim(self._process.transport, name, self._defaults() | fields, wait=wait, timeout=self._timeout)

    def _session_claim(self, options: SessionOptions) -> SessionClaim:
        fields = self._with_session_defaults(session_fields(options))
        return SessionClaim(self._process.transport, fields, timeout=self._timeout, protocol=run_session)

    def _reopening_session(self, fields: Json, *, delay: float) -> ReopeningSession:
        fields = self._with_session_defaults(fields)
        return ReopeningSession(self._process.transport, fields, timeout=self._timeout, delay=delay)

    def _with_session_defaults(self, fields: Json) -> Json:
        fields = self._defaults() | fields
        fields["name"] = fields.pop("owner")
        return fields

    def _scheduler(self, job: str, cron: str, options: ScheduleOptions) -> Scheduler:
        plan, fields = schedule_fields(cron, options)
        fields = self._defaults() | fields
        drain = drain_seconds(options)
        return Scheduler(self._process.transport, job, fields, plan=plan, drain=drain, timeout=self._timeout)

    def _partition_worker(self, group: str, listed: int | Iterable[str], options: PartitionOptions) -> PartitionWorker:
        fields = self._defaults() | partition_fields(listed, options)
        return PartitionWorker(self._process.transport, group, fields, timeout=self._timeout)

    def _defaults(self) -> Json:
        return {"ttlMs": round(self._ttl * 1000), "owner": self._owner or self._process.default_owner}

    def _start_block(self, claim: Claim, *, holder: object) -> None:
        """Starts the claim for a block of the given thread or task."""
        process = self._process
        claim.holder = holder
        if any(map(claim.waits_for_own, process.add_block(claim))):
            logger.warning(
                "this thread or task waits for lock %r, which it already holds: either the call is nested, and locks "
                "are not reentrant, or a concurrent request took the lock on the same thread. In a coroutine, use "
                "AsyncClient, because Client blocks the event loop",
                claim.name,
            )
        enter_block(claim)
        process.start(claim)

    def _current_lock[T](self, kind: type[T]) -> T:
        for lock in decorated_locks.get():
            if lock._client is self and isinstance(lock, kind):
                return lock
        raise RuntimeError("current_lock() needs a running function that is decorated with @client.lock(name)")

    def _cancellation(self) -> Cancellation:
        return self._process.new_cancellation()

    def _call(self, request: Request, cancellation: Cancellation) -> Json:
        return self._process.transport.call(request, until=now() + self._timeout, cancellation=cancellation).body

    def _reader(self, cancellation: Cancellation) -> Reader:
        return lambda request: self._call(request, cancellation)

    def _watch(self, name: str | None, prefix: str | None, *, after: str | None, state: bool) -> Watch:
        query = watch_query(name, prefix, after=after, state=state)
        cancellation = self._cancellation()
        cancellation.check()
        return Watch(self._process.transport, query, cancellation)

    def _mirror(self, name: str | None, prefix: str | None, on_change: object) -> Mirror:
        if not (on_change is None or callable(on_change)):
            raise TypeError(f"on_change must be a function that takes the change and the view, not {on_change!r}")
        return Mirror(self._watch(name, prefix, after=None, state=True), has_listener=on_change is not None)

    def _closing(self, timeout: Duration | None, *, caller: object, error: BaseException | None = None) -> Closing:
        return Closing(self._process, caller=caller, limit=_closing_limit(timeout), timeout=self._timeout, error=error)

    def _wait_closed(self, timeout: Duration | None, *, caller: object) -> Wait:
        return wait_until_closed(self._process, caller=caller, timeout=_closing_limit(timeout))


class BaseSession[LockT](BaseLocker):
    def __init__(self, client: BaseClient, session: SessionClaim) -> None:
        self._opener = client
        self._session = session
        self._member: LockT | None = None
        self.id: str = session.id
        """The ID under which operators see the session."""

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.id} remaining={self.remaining():.1f}>"

    @property
    def member(self) -> LockT:
        """The member lock of `run_in_session`. Raises AttributeError if the session has none."""
        if self._member is None:
            raise AttributeError(f"session {self.id} has no member lock: pass the option member to run_in_session")
        return self._member

    def check(self) -> None:
        """Raises LockLost or ClientClosed if the work under all its locks must stop. It sends no request."""
        self._session.add_user()
        self._session.check()

    def remaining(self) -> float:
        """Returns how many seconds the session lasts without a renewal. Once it is 0, it stays 0."""
        self._session.add_user()
        return self._session.remaining()

    @property
    def _client(self) -> BaseClient:
        return self._opener

    def _new_claim(self, name: str, fields: Json, wait: float) -> Claim:
        return MemberClaim(self._session, name, fields, wait=wait, protocol=member_protocol)

    def _closing(self, timeout: Duration | None, *, caller: object) -> SessionClosing:
        return SessionClosing(self._session, caller=caller, limit=_closing_limit(timeout), error=None)

    def _wait_closed(self, timeout: Duration | None, *, caller: object) -> Wait:
        return wait_until_closed(self._session, caller=caller, timeout=_closing_limit(timeout))

    def _raise_loss(self) -> None:
        if self._session.loss is not None:
            self.check()


def _closing_limit(timeout: Duration | None) -> float:
    return math.inf if timeout is None else seconds("timeout", timeout, maximum=math.inf)


class BaseView:
    def __init__(self, mirror: Mirror) -> None:
        self._mirror = mirror

    def holders(self) -> tuple[ViewHolder, ...]:
        """Returns the holders in the order of their locks and tokens. It sends no request, and caches its result."""
        return self._mirror.holders()

    @property
    def is_synced(self) -> bool:
        """Whether the view follows the cluster. Otherwise it keeps its last state."""
        return self._mirror.is_synced()

    @property
    def error(self) -> Exception | None:
        """The error that has ended the view, such as AccessDenied."""
        return self._mirror.failure

    def _raise_error(self) -> None:
        if self.error is not None:
            raise self.error


class BaseLock:
    def __init__(self, client: BaseClient, claim: Claim) -> None:
        self._client = client
        self._claim = claim
        grant = claim.grant
        self.name: str = claim.name
        self.tokens: Mapping[str, int] = claim.tokens()
        """The fencing token of each lock, by name. For a multi-lock, `name` and `token` are those of its first lock."""
        self.token: int = self.tokens[self.name]
        """The fencing token. Send it to the resource with every write, and every read on which one depends."""
        self.sequence: int | None = grant.get("sequence")
        """The sequence number of the request. Waiters are served in its order. A partition has none."""
        self.mode: Mode = claim.mode
        self.reading_token: int = grant["fence"] + 1 if self.mode == "shared" else self.token
        """The token for a guarded read. It is the same for all concurrent holders of a shared lock."""
        self.run: str | None = grant.get("run")
        """Under `once` and `schedule`, the name of the run."""
        self.attempt: int | None = grant.get("attempt")
        """Under `once` and `schedule`, the number of this attempt, starting at 1."""
        self.planned_at: datetime | None = claim.planned_at
        """Under `schedule`, the time for which the run was scheduled, in UTC."""
        self.partition: Any = claim.partition
        """Under `partitions`, the partition: an int if the group has a count, and a str if it has names."""

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r} token={self.token} remaining={self._claim.remaining():.1f}>"

    def check(self) -> None:
        """Raises LockLost or ClientClosed if the work must stop. It reads the clock and sends no request."""
        self._claim.add_user()
        self._claim.check()

    def remaining(self) -> float:
        """Returns how many seconds the work may continue without a renewal. Once it is 0, it stays 0."""
        self._claim.add_user()
        return self._claim.remaining()

    def mark_done(self) -> None:
        """Records the run of `once` or `schedule` as done however its work ends, unless the lock is lost.

        Call it when the result is committed, so that a shutdown or a later exception does not repeat the run. The lock
        stays held. Raises LockLost or ClientClosed if it is too late. It has no effect on other locks.
        """
        self._claim.mark_done()

    def _change_value(self, value: object) -> MetadataChange:
        self.check()
        return self._claim.metadata.replace_value(value)

    def _change_metadata(self, metadata: Mapping[str, Any]) -> MetadataChange:
        self._claim.add_user()
        self._claim.check_held()
        return self._claim.metadata.replace(metadata)

    def _publish(self, change: MetadataChange, names: Iterable[str], cancellation: Cancellation) -> None:
        for name in names:
            self._claim.metadata.publish(change, functools.partial(self._send_change, name, cancellation))

    def _send_change(self, name: str, cancellation: Cancellation, fields: Json) -> None:
        token = {"token": self.tokens[name]}
        request = Request("POST", f"{lock_path(name)}/proclaim", token | fields, token, cluster=self._claim.cluster)
        try:
            self._client._call(request, cancellation)
        except LockLost as loss:
            self._claim.lose(LockLost(loss.detail, {"lock": name} | loss.details))
            self.check()
