"""A session, and the claims for its locks, which are its members.

A session is a claim for a lease without a lock, and one thread renews it. A member has a thread only while it
acquires or releases. In between it reads the session's deadline, so a renewal costs the same for any number of locks.

A member takes the session's mutex under its own. The session therefore never calls a member under its mutex.
"""

import contextlib
from collections.abc import Callable, Iterable
from typing import Protocol

from .._base.clock import now
from .._base.json_object import Json
from .._base.thread_cache import ThreadCache
from .._calls.transport import Transport
from .._errors import LockLost, SessionEnded, logger
from .activity import Activity
from .claim import Claim, held_locks
from .lease import MemberLease
from .states import CallerState, ProtocolState


class MemberSteps(Protocol):
    """The two parts of a member's protocol. The member has no thread between them."""

    def acquire(self) -> None: ...

    def give_back(self) -> None: ...


class SessionClaim(Claim):
    """Its caller's side finishes by itself, once it is closing and no member relies on it."""

    def __init__(
        self, transport: Transport, fields: Json, *, timeout: float, protocol: Callable[[SessionClaim], None]
    ) -> None:
        super().__init__(transport, "session", fields, wait=0, timeout=timeout)
        self._protocol = protocol
        self.id = ""
        # Whether the application has closed the session itself, and not only its client.
        self.releases_manual_locks = False
        self.has_reported_wait = False
        self._members: set[MemberClaim] = set()
        # The members that keep a closing session open.
        self._dependents: set[MemberClaim] = set()
        # The members at the time when it was closed.
        self._closed_members: set[MemberClaim] = set()
        # The members whose grants the cluster should have, by token.
        self._holders: dict[int, MemberClaim] = {}
        # The grants that the latest renewal has listed as taken from the session, by token.
        self._taken: dict[int, Json] = {}

    @property
    def subject(self) -> str:
        return f"session {self.id}"

    @property
    def names(self) -> list[str]:
        return []

    @property
    def session_id(self) -> str:
        return self.id

    def tokens(self) -> dict[str, int]:
        return {}

    def activities(self) -> list[MemberClaim]:
        """Returns the members."""
        return list(self._members)

    def parts(self) -> Iterable[Activity]:
        return self.activities()

    def holders(self) -> dict[int, MemberClaim]:
        return self._holders.copy()

    def holder_count(self) -> int:
        return len(self._holders)

    def is_alive(self) -> bool:
        """Whether the session is still being renewed."""
        return self.loss is None and not self.has_caller_left()

    def check_open(self) -> None:
        """Raises the error of a call in a session that is lost or closing."""
        reason = self.stop_reason()
        if isinstance(reason, LockLost):
            raise SessionEnded(reason.detail, reason.details)
        if reason is not None:
            raise reason

    def closed_subject(self) -> str:
        return self.subject if self.releases_manual_locks else super().closed_subject()

    def lose(self, loss: LockLost) -> None:
        """The session's thread wakes up, and tells the members."""
        with self._state_mutex:
            if self.loss is None:
                cause = loss.detail
                details = loss.details | {"session": self.id}
                if details.get("revoked"):
                    details["endedBy"] = "revoked"
                elif self._was_closed(loss):
                    cause = "it was closed by an operator or another client"
                    details["endedBy"] = "session_closed"
                self.loss = LockLost(f"{self.subject} is lost: {cause}", details)
                self.work_calls.cancel()
                self._notify()

    def _was_closed(self, loss: LockLost) -> bool:
        """A node may say only that a session has ended. Before its deadline, it cannot have expired."""
        has_ended = loss.details.get("code") == "session_ended"
        return loss.ended_by == "session_closed" or (has_ended and now() < self.lease.deadline)

    # The members come and go.

    def enroll(self, member: MemberClaim) -> None:
        # After a fork the mutex may be held by a thread that no longer exists, so look before taking it.
        self.check_open()
        with self._state_mutex:
            self.check_open()
            self._members.add(member)
            self._dependents.add(member)

    def admit(self, member: MemberClaim, tokens: Iterable[int]) -> None:
        """Lets the renewals extend a new grant. Raises LockLost if one of them has overtaken it with its loss."""
        with self._state_mutex:
            for token in tokens:
                if token in self._taken:
                    raise taken_loss(self._taken[token])
            self._holders.update(dict.fromkeys(tokens, member))

    def drop_grant(self, tokens: Iterable[int]) -> None:
        """Stops watching a grant that is lost, or about to be released."""
        for token in tokens:
            self._holders.pop(token, None)

    def retain(self, member: MemberClaim) -> bool:
        """Keeps the session open for a release. Returns False if the end of the session releases the lock instead."""
        with self._state_mutex:
            if is_alive := self.is_alive():
                self._dependents.add(member)
            return is_alive

    def remove_dependent(self, member: MemberClaim) -> None:
        self._dependents.discard(member)
        self._finish_if_idle()

    def forget(self, member: MemberClaim) -> None:
        # A session that is ending must still wait for the work that the member has left in other threads.
        if self.is_alive():
            self._members.discard(member)
        self.remove_dependent(member)

    def record_taken(self, taken: Iterable[Json]) -> None:
        """Stops the holders of the grants that a renewal lists. It must precede the extension of the lease."""
        with self._state_mutex:
            self._taken = {each["token"]: each for each in taken}
            losers = {token: self._holders[token] for token in self._taken if token in self._holders}
        for token, member in losers.items():
            member.lose_grant(token, taken_loss(self._taken[token]))

    # The session closes.

    def close(self) -> None:
        """Ends the waits, and asks all work to stop. The session is renewed for as long as a member relies on it."""
        super().close()
        self._closed_members.update(self.activities())
        for member in self.activities():
            member.close()
            if self.releases_manual_locks and member.is_manual():
                self._dependents.discard(member)
        self._finish_if_idle()
        self.wake_if_ending()

    def wake_if_ending(self) -> None:
        """Tells the session's thread that the work for which it waits may have ended."""
        if self.protocol_state is ProtocolState.RELEASING_LOST:
            self.handover_calls.wake()

    def close_with_locks(self) -> None:
        """Like `close`, but manual locks end with the session instead of keeping it open."""
        if not self.is_inherited():
            self.releases_manual_locks = True
            self.close()

    def is_closed(self) -> bool:
        """Whether closing has ended. A release that has failed may still be retried."""
        final_states = (ProtocolState.RETRYING_RELEASE, ProtocolState.RETRYING_LOST, ProtocolState.ENDED)
        return self.is_inherited() or (self.is_closing and self.protocol_state in final_states)

    def held_locks(self) -> list[str]:
        """Returns the names of the locks that closing has not released."""
        return held_locks(self._closed_members.copy())

    def is_overdue(self) -> bool:
        return any(member.is_overdue() for member in self.activities())

    def is_held_manually(self) -> bool:
        return False

    def has_running_work(self) -> bool:
        """Whether ending the session in the cluster could hand a lock over under its work."""
        return any(member.may_be_working() for member in self.activities())

    def has_release_result(self) -> bool:
        if self.protocol_state is ProtocolState.RELEASING_LOST and self.loss is None:
            # Only a member is lost, so the caller waits for the release of the others.
            return self.is_cleaned_up()
        return super().has_release_result()

    def is_cleaned_up(self) -> bool:
        if self.protocol_state is ProtocolState.RELEASING_LOST and not self.is_inherited():
            # The release is worth a short wait, but the work under a lost lock is not.
            return self.has_running_work()
        return super().is_cleaned_up()

    def _finish_if_idle(self) -> None:
        if self.is_closing:
            with self._state_mutex:
                if not self._dependents and self.caller_state is CallerState.WORKING:
                    self.finish(None)

    def _run_protocol(self) -> None:
        try:
            self._protocol(self)
        finally:
            for member in self.activities():
                member.handover_calls.cancel()
            self._members.clear()


class MemberClaim(Claim):
    """A claim for a lock in a session."""

    has_own_lease = False
    # Whether the claim has been granted, and has no thread until its caller leaves.
    _is_parked = False
    _threads: ThreadCache

    def __init__(
        self,
        session: SessionClaim,
        name: str,
        fields: Json,
        *,
        wait: float,
        protocol: Callable[[MemberClaim], MemberSteps],
    ) -> None:
        if "ttlMs" in fields:
            raise TypeError("a lock in a session has no ttl of its own: pass ttl to the session instead")
        fields = {"owner": session.fields["name"], "session": session.id} | fields
        lease = MemberLease(fields, session=session.lease)
        super().__init__(session.transport, name, fields, wait=wait, timeout=session.timeout, lease=lease)
        self.session = session
        self.cluster = session.cluster
        self._new_protocol = protocol
        self._protocol: MemberSteps | None = None

    def start(self, threads: ThreadCache) -> None:
        self._threads = threads
        self.session.enroll(self)
        try:
            super().start(threads)
        except BaseException:
            # An interrupt may also have come just after the start. The thread then withdraws the request.
            self.session.forget(self)
            raise

    def take(self) -> None:
        session = self.session
        if isinstance(self.failure, SessionEnded) or session.loss is not None or session.interruption is not None:
            session.check_open()
        super().take()

    def closed_subject(self) -> str:
        return self.session.closed_subject()

    def detect_loss(self) -> LockLost | None:
        session = self.session
        # The session decides about its own deadline, so that its locks end together.
        if now() >= session.lease.stop_at or self.transport.router.has_left(self.cluster):
            session.detect_loss()
        if session.loss is not None and self.needs_lease():
            self.lose(_loss_with(session.loss))
        if (cause := session.interruption) is not None and self.interruption is None and self.needs_lease():
            detail = f"the work under {self.subject} must stop, because {cause.detail}"
            self.interruption = LockLost(detail, cause.details | {"lock": self.name})
        return super().detect_loss()

    def lose(self, loss: LockLost) -> None:
        loss = self._pass_to_session(loss)
        with self._state_mutex:
            self.freeze_deadline()
            super().lose(loss)
        self.session.drop_grant(self.tokens().values())
        if self.is_abandoned:
            self.session.is_abandoned = True
        if self.is_taken and self.needs_lease():
            self.session.remove_dependent(self)

    def _pass_to_session(self, loss: LockLost) -> LockLost:
        """A call for one lock can be the first to learn that another caller has closed the session."""
        session = self.session
        if loss.ended_by != "session_closed" or not session.is_alive():
            return loss
        session.lose(LockLost(loss.detail, {"endedBy": loss.ended_by}))
        return _loss_with(session.loss or loss)

    def _outlasts_loss(self, loss: LockLost) -> bool:
        # A manual lock is often left to its session, and never released.
        return super()._outlasts_loss(loss) and not self.is_manual()

    def freeze_deadline(self) -> None:
        """Keeps the later renewals of the session from extending the lease."""
        self.lease.extend(self.lease.deadline)

    def extend(self, deadline: float) -> None:
        with self._state_mutex:
            if self.detect_loss() is None:
                self.lease.extend(deadline)

    def lose_grant(self, token: int, loss: LockLost) -> None:
        """Like `lose`, for one of the locks of a multi-lock."""
        name = next((name for name, own in self.tokens().items() if own == token), self.name)
        self.lose(LockLost(loss.detail, {"lock": name} | loss.details))
        logger.warning("lock %r is lost: %s", name, loss.detail)

    def may_be_held(self) -> bool:
        return super().may_be_held() and not self.session.is_released

    def forgo_release(self) -> None:
        super().forgo_release()
        self.session.is_abandoned = True

    def is_manual(self) -> bool:
        return self.caller_state is CallerState.WORKING and self.holder is None

    def is_held_manually(self) -> bool:
        return super().is_held_manually() and not self.session.releases_manual_locks

    def may_be_working(self) -> bool:
        if self.is_manual():
            return not self.session.releases_manual_locks
        return self.caller_state is CallerState.WORKING or self.leftover.is_running()

    def is_cleaned_up(self) -> bool:
        # As for any lost lock, a closing client does not wait for the work.
        return (self._is_parked and self.loss is not None and not self.has_caller_left()) or super().is_cleaned_up()

    def finish(self, error: BaseException | None) -> None:
        if not self.is_inherited():
            super().finish(error)
            self.resume_if_left()

    def ensure_finished(self, error: BaseException) -> None:
        if not self.is_inherited():
            super().ensure_finished(error)
            self.resume_if_left()

    def _announce_leaving(self) -> None:
        super()._announce_leaving()
        self.session.wake_if_ending()

    def resume_if_left(self) -> None:
        """Gives a parked claim a thread again, once its caller has left."""
        if not (self._is_parked and self.has_caller_left()):
            return
        if self.session.is_alive():
            # If the process has run out of threads or is exiting, this thread must make the release.
            with contextlib.suppress(RuntimeError):
                self._run_in_thread(self._give_back, self._threads)
                return
        self._give_back()

    def _serve(self) -> None:
        self._protocol = self._new_protocol(self)
        super()._serve()

    def _run_protocol(self) -> None:
        assert self._protocol is not None
        self._protocol.acquire()

    def _end_protocol(self) -> None:
        self._is_parked = True
        if not self.grant or self.has_caller_left():
            self._give_back()

    def _give_back(self) -> None:
        with self._state_mutex:
            # Several threads can find the claim parked, but only one gets the protocol.
            protocol, self._protocol = self._protocol, None
            self._is_parked = False
        if protocol is None:
            return
        try:
            if self.session.retain(self):
                protocol.give_back()
        finally:
            self.session.forget(self)
            self.advance(ProtocolState.ENDED)


def _loss_with(session_loss: LockLost) -> LockLost:
    """Converts the loss of a session to that of its members."""
    return LockLost(f"its {session_loss.detail}", session_loss.details)


def taken_loss(entry: Json) -> LockLost:
    """Converts an entry of a renewal's `taken`."""
    causes = {"revoked": "it was revoked", "broken": "it was broken", "released": "another client released it"}
    cause = causes.get(entry["endedBy"], "another client ended it")
    return LockLost(f"{cause} ({entry['reason']})" if "reason" in entry else cause, entry)
