"""The calls of a session, and those of its members. `docs/reference/client-protocol.md` explains the rules."""

import contextlib
import math
import secrets
from collections.abc import Callable, Iterable

from .._base.clock import CLOCK_CHECK_INTERVAL, backoff, now
from .._base.json_object import Json
from .._calls.request import Request, Response
from .._errors import HoldfastError, LockLost, ResponseTooLarge, SessionEnded, logger
from .claim import tokens_in
from .lease import deadline_in
from .protocol import LockProtocol, MultiLockProtocol
from .renewal import LOST_WORK_WAIT, LeaseProtocol
from .session import MemberClaim, SessionClaim
from .states import ProtocolState

_LEFTOVER_CHECK_INTERVAL = 0.05


def opening_request(fields: Json) -> Request:
    body = fields | {"supportsRevoke": True, "requestId": secrets.token_hex(16)}
    return Request("POST", "/v1/sessions", body, {"ttlMs": body["ttlMs"]})


def closing_request(session: str, cluster: str | None) -> Request:
    return Request("DELETE", f"/v1/sessions/{session}", cluster=cluster, lane="release")


def read_tokens(session: SessionClaim, call: Callable[[Request], Response]) -> set[int]:
    """Asks the cluster which grants the session has."""

    def read(path: str) -> Json:
        request = Request(
            "GET", f"/v1/sessions/{session.id}{path}", expect={"session": session.id}, may_be_too_large=True
        )
        request.cluster = session.cluster
        return call(request).body

    try:
        return set(read("/tokens")["tokens"])
    except HoldfastError as error:
        if error.code != "not_found":
            raise
    # A node of release 2.0.0 can only send the whole session, with the names of all its locks.
    return {each["token"] for each in read("")["holds"]}


def run_session(session: SessionClaim) -> None:
    SessionProtocol(session).run()


def member_protocol(member: MemberClaim) -> MemberProtocol:
    return MultiLockMemberProtocol(member) if "locks" in member.fields else MemberProtocol(member)


class SessionProtocol(LeaseProtocol):
    def __init__(self, session: SessionClaim) -> None:
        super().__init__(session)
        self._session = session
        # How many locks the session has lost, according to its renewals.
        self._lost_count = 0
        # Whether it may have lost a lock that no renewal has listed.
        self._is_in_doubt = False

    def run(self) -> None:
        with self._recording_failure(), self._monitor.following(self._interest):
            self._open()
            self._keep_alive()
            self._end_members()
            self._close()
        if self._session.grant and self._session.failure is not None:
            logger.warning("%s was not closed, and expires: %s", self._session.subject, self._session.failure)

    def _open(self) -> None:
        session = self._session
        until = now() + session.wait + session.timeout
        while not session.grant:
            try:
                self._request_session(until)
            except LockLost:
                # The response was lost or late. That session has no locks, so it can be left to expire.
                if now() >= until:
                    raise
        logger.debug("opened %s", session.subject)
        session.advance(ProtocolState.HOLDING)

    def _request_session(self, until: float) -> None:
        session = self._session
        response = self._call(opening_request(session.fields), until)
        session.id = response.body["session"]
        session.cluster = response.cluster
        self._interest.names = [session.id]
        self._begin_lease(response, until)
        session.grant = response.body

    # Renewing.

    def _renew(self, grant: Json, until: float) -> Response:
        session = self._session
        request = Request("POST", f"/v1/sessions/{session.id}/renew", {}, {"session": session.id}, lane="renew")
        request.cluster = session.cluster
        held_before = session.holder_count()
        response = self._call(request, until)
        session.record_taken(response.body.get("taken", []))
        lost_count = response.body.get("lost", 0)
        is_missing_locks = response.body["requests"] < min(held_before, session.holder_count())
        self._is_in_doubt |= is_missing_locks or lost_count > self._lost_count
        self._lost_count = lost_count
        return response

    def _try_to_renew(self) -> None:
        super()._try_to_renew()
        if self._is_in_doubt:
            self._try_to_find_lost_locks()
        # An exception from a signal handler can end a caller just before it starts its release.
        for member in self._session.activities():
            member.resume_if_left()

    def _try_to_find_lost_locks(self) -> None:
        try:
            self._find_lost_locks()
            self._is_in_doubt = False
        except ResponseTooLarge as error:
            # No retry can succeed, and further renewals would extend locks that have passed to other holders.
            self._session.lose(LockLost(f"it cannot find out which of its locks have ended, because {error.detail}"))
        except HoldfastError as error:
            logger.debug(
                "the read of %s failed, and is repeated after its next renewal: %s", self._session.subject, error
            )

    def _find_lost_locks(self) -> None:
        """Asks which grants the session still has, because the list in a renewal is limited."""
        session = self._session
        # A lock that is granted during the read may be missing from the response.
        holders = session.holders()
        held = read_tokens(session, lambda request: self._call(request, self._renew_at))
        for token in (holders.keys() - held) & session.holders().keys():
            if holders[token].detect_loss() is None:
                holders[token].lose_grant(token, LockLost("another client ended it"))

    # Closing.

    def _end_members(self) -> None:
        session = self._session
        if session.loss is not None:
            logger.warning("%s", session.loss.detail)
        for member in session.activities():
            if session.loss is not None:
                member.detect_loss()
            elif session.is_abandoned:
                member.abandon()
            elif member.is_manual() and session.releases_manual_locks:
                member.finish(None)

    def _close(self) -> None:
        """Closing releases all locks, so it must wait for the work under lost ones, which no renewal protects."""
        session = self._session
        if session.is_abandoned:
            return
        if session.loss is None and not session.has_running_work():
            session.advance(ProtocolState.RELEASING)
            with contextlib.suppress(LockLost):
                self._send_release(self._release_request())
            session.failure = None
            session.is_released = True
            logger.debug("closed %s", session.subject)
            return
        session.advance(ProtocolState.RELEASING_LOST)
        if self._outlast_lost_work(LOST_WORK_WAIT) and not session.is_abandoned:
            self._send_lost_release()

    def _outlast_lost_work(self, limit: float) -> bool:
        """Returns False if a member may still be working after `limit` seconds."""
        session = self._session
        until = now() + limit
        for member in session.activities():
            while member.may_be_working():
                if session.handover_calls.is_canceled or now() >= until:
                    return False
                self._wait_for_members([member])
        return True

    def _wait_for_members(self, members: Iterable[MemberClaim]) -> None:
        """A caller wakes the session when it leaves, but the work that it has left in other threads does not."""
        has_leftover = any(member.leftover.work or member.own_work.work for member in members)
        self._session.handover_calls.sleep(_LEFTOVER_CHECK_INTERVAL if has_leftover else CLOCK_CHECK_INTERVAL)

    def _release_request(self) -> Request:
        return closing_request(self._session.id, self._session.cluster)


class MemberProtocol(LockProtocol):
    """A lock in a session never expires by itself, so nothing is given up for as long as the session lives."""

    def __init__(self, member: MemberClaim) -> None:
        super().__init__(member)
        self._member = member
        self._session = member.session

    def acquire(self) -> None:
        with self._recording_failure(), self._monitor.following(self._interest):
            self._acquire()

    def give_back(self) -> None:
        """Releases the lock or withdraws the request, after the caller has left."""
        claim = self._claim
        if not claim.is_taken:
            claim.advance(ProtocolState.WITHDRAWING)
            self._withdraw()
            return
        if claim.is_abandoned and claim.loss is not None:
            return
        self._outlast_block()
        if claim.is_abandoned or not self._session.is_alive():
            return
        self._session.drop_grant(claim.tokens().values())
        with self._recording_failure():
            self._release()
        if claim.failure is not None:
            claim.advance(ProtocolState.RETRYING_RELEASE)
            self._withdraw()
            if not self._may_exist:
                claim.failure = None
                claim.is_released = True

    def _accept(self, response: Response, until: float) -> None:
        # A renewal lists a taken grant only until the deadline that the grant had.
        if now() >= deadline_in(response) - self._lease.margin:
            raise LockLost(f"the grant of lock {self._name!r} arrived so late that it may have expired")
        self._lease.hold_limit = response.sent_at + response.body.get("maxValidForMs", math.inf) / 1000
        self._lease.extend(math.inf)
        if now() >= self._lease.hold_limit - self._lease.margin:
            raise LockLost(f"the grant of lock {self._name!r} arrived after its maximum hold time")
        self._session.admit(self._member, tokens_in(response.body).values())
        self._offer(response.body)

    def _outlast_block(self) -> None:
        """Waits for the work that has outlived the block, for as long as an expiry would have kept others away."""
        claim = self._claim
        if not claim.leftover.work:
            return
        # From here on, only the block's own work moves the deadline, as it would without a session.
        self._member.freeze_deadline()
        self._renew_at = -math.inf
        lock_delay = claim.fields.get("lockDelayMs", 0) / 1000

        def may_continue() -> bool:
            return self._keep_for_own_work() or now() < self._lease.deadline + lock_delay

        if not claim.leftover.wait(self._name, may_continue):
            logger.warning("lock %r waits no longer for %s, which may be unrelated", self._name, str(claim.leftover))

    def _try_to_renew(self) -> None:
        self._claim.extend(self._session.lease.deadline)

    def _withdraw(self) -> None:
        claim = self._claim
        self._session.drop_grant(claim.tokens().values())
        failures = 0
        while self._may_exist and self._session.is_alive():
            try:
                self._call_to_completion(self._withdrawal_request())
                self._may_exist = False
            except HoldfastError as error:
                # The end of the session gives the lock back too.
                if isinstance(error, LockLost) or self._session.is_closing:
                    return
                failures += 1
                if failures == 1:
                    logger.warning("lock %r was not given back, and the client keeps trying: %s", self._name, error)
                claim.handover_calls.sleep(backoff(failures, first=0.1, longest=8))

    def _withdrawal_request(self) -> Request:
        request = super()._withdrawal_request()
        request.path += f"?session={self._session.id}"
        request.cluster = self._session.cluster
        return request

    def _release_request(self) -> Request:
        request = super()._release_request()
        assert isinstance(request.body, dict)
        request.body["session"] = self._session.id
        return request

    def _call(self, request: Request, until: float) -> Response:
        request.cluster = self._session.cluster
        try:
            return super()._call(request, until)
        except LockLost as loss:
            # An acquire fails in this way only if the session, or its cluster, has ended.
            self._session.lose(loss)
            raise SessionEnded(loss.detail, loss.details) from None


class MultiLockMemberProtocol(MemberProtocol, MultiLockProtocol):
    pass
