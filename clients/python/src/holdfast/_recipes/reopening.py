"""The sessions of `run_in_session`. Each call of the work gets a new one, with up to two claims of its own.

    ReopeningSession   opens through any outage, and remembers why it has ended
    MembershipClaim    the member lock; its loss interrupts the session, whose end releases it
    SessionWorkClaim   a block without a lock, so that renewals, closing and asyncio treat the work like a leader's

An interrupted session tells its holders to stop as a lost one does, but is renewed until they have.
"""

import contextlib
import functools
import math
from enum import Enum, auto

from .._base.background_thread import BackgroundThread
from .._base.clock import backoff, now
from .._base.json_object import Json
from .._calls.transport import Transport
from .._errors import ClientClosed, HoldfastError, LockLost, logger, printable
from .._leases.session import MemberClaim, SessionClaim
from .._leases.session_protocol import MemberProtocol, SessionProtocol, member_protocol, read_tokens
from .._leases.states import CallerState, ProtocolState
from .._leases.tracking.idle_threads import IdleTimer
from .inspection import read_request
from .observer import leader_in
from .supervisor import ErrorHandler, Supervisor

# A member says why it waits this long after its first poll has ended, which makes about a second.
_EXPLAIN_WAIT_AFTER = 0.8
_HOLDER_READ_TIMEOUT = 2.0
# How long an unavailable cluster may delay the check for a loss that no renewal has reported yet.
_LOSS_CHECK_TIMEOUT = 1.0
_WARN_OF_WORK_AFTER = 15.0
# Losses that are less than this far apart back off.
_QUICK_LOSS = 10.0


class Ending(Enum):
    """Why a session ends. Only the first cause counts."""

    LOST = auto()
    """The session or its member lock is lost."""
    STOPPED = auto()
    """The application has closed the session or the client, or has released the member lock."""
    LEFT = auto()
    """The work has returned or raised, or could not start."""


class Reopener(Supervisor):
    """Decides how `run_in_session` continues after one of its sessions."""

    def __init__(self, on_error: ErrorHandler | None, *, retry_denied: bool) -> None:
        super().__init__(on_error, retry_denied=retry_denied)
        self._quick_losses = 0

    def continues_after(self, session: ReopeningSession, error: Exception | None) -> bool:
        """Begins to close the session. Raises an error that a new session would not fix."""
        self.handler_result = None
        if error is not None and session.is_inherited():
            raise error
        session.leave()
        if session.ending is Ending.LEFT:
            if error is not None:
                self._retry_failure(session, error)
            return error is not None
        if error is not None and not _is_stop(error):
            self._report(error, message=f"the work in {session.subject} failed after it was told to stop")
        if session.ending is Ending.STOPPED:
            return False
        self._quick_losses = self._quick_losses + 1 if now() - self._began < _QUICK_LOSS else 1
        # Even the first delay has jitter, because a whole fleet loses its sessions at once.
        self._retry_after_loss(delay=backoff(self._quick_losses, first=0.25, longest=4))
        return True

    def _retry_failure(self, session: ReopeningSession, error: Exception) -> None:
        if session.work is not None and session.work.is_taken:
            self._retry_work(error, message=f"the work in {session.subject} failed, and starts again in a new session")
        elif session.membership is not None:
            self._retry_acquire(error, message=f"joining as {session.membership.name} failed")
        else:
            self._retry_acquire(error, message="opening a session failed")


def _is_stop(error: BaseException) -> bool:
    """Whether work follows a request to stop with this exception. A `TaskGroup` raises those of all its tasks."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(_is_stop, error.exceptions))
    return isinstance(error, LockLost | ClientClosed)


class ReopeningSession(SessionClaim):
    is_continuous = True
    has_successor = True

    def __init__(self, transport: Transport, fields: Json, *, timeout: float, delay: float) -> None:
        super().__init__(transport, fields, timeout=timeout, protocol=lambda session: _ReopeningProtocol(session).run())
        self.wait = math.inf
        self.delay = delay
        self.ending: Ending | None = None
        self.membership: MembershipClaim | None = None
        self.work: SessionWorkClaim | None = None
        self._is_shut_down = False

    def new_membership(self, name: str, fields: Json) -> MembershipClaim:
        self.membership = MembershipClaim(self, name, fields)
        return self.membership

    def new_work(self) -> SessionWorkClaim:
        self.work = SessionWorkClaim(self)
        return self.work

    def add_user(self) -> None:
        if self.work is not None:
            self.work.add_user()

    def lose(self, loss: LockLost) -> None:
        with self._state_mutex:
            self.ending = self.ending or Ending.LOST
            super().lose(loss)

    def interrupt(self, cause: LockLost) -> bool:
        """Records the loss of the member lock. Returns False if the session was already ending."""
        with self._state_mutex:
            if self.detect_loss() is not None or self.ending is not None:
                return False
            self.ending = Ending.LOST
            self.interruption = cause
            return True

    def leave(self) -> None:
        """Closes the session with all its locks, once the remaining holders have returned."""
        if not self.is_inherited():
            self._record_ending(Ending.LEFT)
            self.close_with_locks()

    def find_unreported_loss(self) -> None:
        """Work can return because of a loss before any renewal has reported it, for example after a fenced write."""
        until = now() + _LOSS_CHECK_TIMEOUT
        call = functools.partial(self.transport.call, until=until, cancellation=self.handover_calls)
        try:
            tokens = read_tokens(self, call)
        except LockLost as loss:
            self.ending = Ending.LOST
            self.lose(loss)
            return
        except HoldfastError:
            return
        if self.membership is not None and self.membership.grant["token"] not in tokens:
            self.ending = Ending.LOST
            logger.warning("member lock %r is lost. The work starts again in a new session", self.membership.name)

    def close(self) -> None:
        self._record_ending(Ending.STOPPED)
        super().close()

    def shut_down(self) -> None:
        self._is_shut_down = True
        self.close()

    def is_replaceable(self) -> bool:
        """Whether its holders have returned and it is closed, or else a closing client will reject its successor."""
        return self.protocol_state is ProtocolState.ENDED or self._is_shut_down

    def free_abandoned_resources(self) -> None:
        if self.work is not None:
            self.work.free_abandoned_resources()

    def _record_ending(self, ending: Ending) -> None:
        with self._state_mutex:
            # After a pause, no other thread may have read the clock yet.
            self.detect_loss()
            self.ending = self.ending or ending


class MembershipClaim(MemberClaim):
    session: ReopeningSession

    def __init__(self, session: ReopeningSession, name: str, fields: Json) -> None:
        super().__init__(session, name, fields, wait=math.inf, protocol=member_protocol)
        self._is_queued = False

    def add_user(self) -> None:
        self.session.add_user()

    def record_position(self, body: Json) -> None:
        if not self._is_queued:
            self._is_queued = True
            BackgroundThread(f"holdfast {self.name}").run(self._explain_wait)

    def lose(self, loss: LockLost) -> None:
        loss = self._pass_to_session(loss)
        with self._state_mutex:
            cause = LockLost(f"member lock {self.name!r} is lost: {loss.detail}", {"lock": self.name} | loss.details)
            has_interrupted = self.session.interrupt(cause)
            super().lose(loss)
        if has_interrupted:
            logger.warning("%s. The work must stop, and then starts again in a new session", cause.detail)
            self.session.close()

    def lose_grant(self, token: int, loss: LockLost) -> None:
        """`lose` logs the only warning."""
        self.lose(loss)

    def finish(self, error: BaseException | None) -> None:
        # Work that releases its member lock must not run on as a member.
        if self.caller_state is CallerState.WORKING:
            self.session.close_with_locks()
        super().finish(error)

    def _explain_wait(self) -> None:
        if self.wait_for(self.has_acquire_result, _EXPLAIN_WAIT_AFTER):
            return
        owner = self._read_owner()
        if not self.has_acquire_result():
            held_by = f", which {printable(owner)} holds" if owner else ""
            logger.warning("waiting to join as %s%s", self.name, held_by)

    def _read_owner(self) -> str | None:
        """The client may lack the permission to read the lock."""
        with contextlib.suppress(HoldfastError):
            until = now() + _HOLDER_READ_TIMEOUT
            lock = self.transport.call(read_request(self.name), until=until, cancellation=self.work_calls).body
            if (holder := leader_in(lock)) is not None:
                return holder.owner
        return None


class SessionWorkClaim(MemberClaim):
    session: ReopeningSession

    def __init__(self, session: ReopeningSession) -> None:
        name = session.id if session.membership is None else session.membership.name
        super().__init__(session, name, {}, wait=0, protocol=_WorkProtocol)

    @property
    def subject(self) -> str:
        return (self.session.membership or self.session).subject

    @property
    def names(self) -> list[str]:
        return []

    def tokens(self) -> dict[str, int]:
        return {}

    def stop_reason(self) -> HoldfastError | None:
        # A closing session tells its members in no particular order, and the work must not be the last to know.
        return super().stop_reason() or self.session.stop_reason()

    def finish(self, error: BaseException | None) -> None:
        # A closing client must find the manual locks on their way back as soon as the work has ended.
        if self.caller_state is CallerState.WORKING:
            self.session.leave()
        super().finish(error)


class _WorkProtocol(MemberProtocol):
    """It acquires and releases nothing, but keeps the session open for the threads that the work leaves behind."""

    _session: ReopeningSession

    def acquire(self) -> None:
        self._claim.grant = self._session.grant
        self._claim.advance(ProtocolState.HOLDING)

    def give_back(self) -> None:
        if self._session.ending is Ending.LEFT and not self._claim.has_raised:
            self._session.find_unreported_loss()
        self._outlast_block()


class _ReopeningProtocol(SessionProtocol):
    def _request_session(self, until: float) -> None:
        """Each request queues anew, because a session whose TTL is too short for a slow network never opens."""
        with self._transport.reopenings.entered(until, self._session.work_calls):
            super()._request_session(until)

    def _outlast_lost_work(self, limit: float) -> bool:
        """The next work must not overlap with this one, so only threads that may be unrelated get a limit."""
        session = self._session
        idle_timer = IdleTimer()
        warn_at = now() + _WARN_OF_WORK_AFTER
        while self._is_work_busy(idle_timer):
            if session.handover_calls.is_canceled:
                return False
            if now() >= warn_at:
                warn_at = math.inf
                logger.warning("work in %s has not stopped, and no new session opens until it has", session.subject)
            self._wait_for_members(session.activities())
        return super()._outlast_lost_work(min(limit, self._lease.ttl))

    def _is_work_busy(self, idle_timer: IdleTimer) -> bool:
        members = self._session.activities()
        if any(member.is_in_block() for member in members):
            return True
        own_work = frozenset(work for member in members for work in member.own_work.unfinished())
        return bool(own_work) and idle_timer.measure(own_work) < self._lease.ttl / 2
