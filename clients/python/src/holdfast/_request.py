"""One request for a lock, from its first attempt to its release. Both interfaces are built on this class.

A thread of its own makes all the request's calls: it acquires, renews, and then releases or withdraws. The caller only
changes the state and waits for it. So Ctrl-C, a canceled task and a blocked event loop cannot interrupt the protocol.

    caller:  start()            take()  ...the work...  finish()            conclude()
    thread:  acquire, confirm   renew, renew, ...       release or withdraw

The thread does not decide whether the lease has run out. Every reader compares the deadline with the clock, so a thread
that is stuck or starved can lose the lock but cannot hide the loss.
"""

import asyncio
import contextlib
import copy
import math
import os
import queue
import re
import secrets
import threading
import time
from collections.abc import Callable, Iterator
from datetime import datetime

from ._clock import CLOCK_CHECK_INTERVAL, backoff, check_interval, now
from ._connections import Forked, ProcessCancellation
from ._errors import ClientClosed, HoldfastError, LockBusy, LockLost, Unavailable, logger
from ._threads import BlockThreads
from ._transport import Call, Json, LaneName, Response, Transport, lock_path

# The duration of one long poll. It is short, so that a waiter notices a silent node before it loses its queue position.
_POLL = 3.0
# The longest wait that one attempt may ask for. Each attempt extends the wait, so the total has no limit.
_WAIT_MAX = 240.0
# How long a failed or interrupted acquire waits for its withdrawal, which then continues in the background.
_WITHDRAWAL_GRACE = 3.0
# Leases do not run during an outage, so a lost lock can still be held afterwards. These limit how long the client waits
# for its work to return, how long closing waits for its release, and how long that release is retried.
_LOST_WORK_WAIT = 300.0
_LOST_RELEASE_GRACE = 1.0
_LOST_RELEASE_RETRY = 3600.0
_LEFTOVER_CHECK_INTERVAL = 0.05
_LEFTOVER_WARN_AFTER = 1.0
# A successful exit cannot complete a run, because a SIGTERM handler exits in the same way.
_EXIT_WARNING = (
    "run %r of job %r is not done and can be executed again, because sys.exit() interrupted its work. "
    "To complete a run, return from the work; call a Click command with standalone_mode=False"
)

_running: set["Request"] = set()


def open_requests() -> list["Request"]:
    """Returns the requests of all clients in this process that have not ended."""
    return [request for request in _running.copy() if not request.is_done()]


class Request:
    # What a worker requested the lock for.
    partition: int | str | None = None
    planned_at: datetime | None = None

    def __init__(self, transport: Transport, name: str, fields: Json, *, wait: float, timeout: float) -> None:
        self.name = name
        self.names = [name]
        self.path = lock_path(name)
        self.fields = fields
        self.ttl: float = min(fields["ttlMs"], fields.get("maxHoldMs", math.inf)) / 1000
        # The node's response to the acquire. It is empty until the grant is ready to use.
        self.grant: Json = {}
        # The cluster that issued the grant, if it is known.
        self.cluster: str | None = None
        # Whether the caller has received the grant, and may therefore have started the work.
        self.is_taken = False
        # The thread or task whose block holds the lock; None for a lock that is released manually.
        self.holder: object = None
        # The threads of an asyncio block, while it runs.
        self.threads: BlockThreads | None = None
        # Work that outlives the block. The release waits for it.
        self.leftover: BlockThreads | None = None
        self._transport = transport
        self._wait = wait
        self._timeout = timeout
        self._pid = os.getpid()
        self._margin = min(1.0, max(0.05, self.ttl / 20))
        self._finishing = ProcessCancellation(self._pid)
        # It ends the retries of a release that has already been reported as failed.
        self.retrying = ProcessCancellation(self._pid)

        # Only the request's thread uses these.
        self._id = ""
        self._may_exist = False
        self._renew_at = math.inf

        # The condition protects the rest. It is reentrant, so that a signal handler can close the client.
        self._changed = threading.Condition(threading.RLock())
        self._listeners: set[Callable[[], object]] = set()
        self._deadline = self._hold_limit = math.inf
        self._renewal_failure = ""
        self._failure: Exception | None = None
        self._loss: LockLost | None = None
        self.is_closing = False
        # What the release reports. It is set when the work has ended.
        self._report: Json | None = None
        self._is_running = False
        self._is_retrying_release = False
        # The release of a lost lock continues in the background, and has a moment before the client closes.
        self._is_in_background = False
        self._delays_closing = False

    # The caller's side.

    def start(self, delay: float) -> None:
        # The request may have been created before a fork.
        self.check()
        self._is_running = True
        try:
            threading.Thread(target=self._run, args=(delay,), name=f"holdfast {self.name}", daemon=True).start()
        except RuntimeError:
            # The process has run out of threads, or is exiting.
            self._is_running = False
            raise

    def waits_for_own(self, other: "Request") -> bool:
        """Whether the caller is inside the block of a conflicting request. Locks are not reentrant."""
        if self.holder is None or other.holder is not self.holder or other.is_finished():
            return False
        if set(self.names).isdisjoint(other.names):
            return False
        return self._wait > 0 and any(each.fields.keys().isdisjoint({"mode", "limit"}) for each in (self, other))

    def depends_on(self, caller: object) -> bool:
        """Whether the request cannot end while this thread or task waits for it."""
        return self.holder is caller and not self.is_finished()

    def tokens(self) -> dict[str, int]:
        """Returns the token of each granted lock."""
        return _tokens_in(self.grant) if self.grant else {}

    def is_decided(self) -> bool:
        return bool(self.grant) or self._failure is not None or self.is_closing or self.is_inherited()

    def take(self) -> None:
        """Hands the grant to the caller once the request is decided, or raises the reason why there is none."""
        with self._changed:
            if self._failure is not None and not self.is_closing:
                raise self._failure
            self.check()
            self.is_taken = True

    def stop_reason(self) -> HoldfastError | None:
        """Returns why the work must stop, or None while the lock is certainly held."""
        if self.is_inherited():
            return LockLost(f"lock {self.name!r} belongs to the parent process, and is not renewed after a fork")
        with self._changed:
            if self._current_loss() is not None:
                return copy.copy(self._loss)
            if self.is_closing:
                return ClientClosed()
            return LockLost(f"lock {self.name!r} was released", {"endedBy": "released"}) if self.is_finished() else None

    def is_stopped(self) -> bool:
        return self.stop_reason() is not None

    def check(self) -> None:
        if (reason := self.stop_reason()) is not None:
            raise reason

    def add_user(self) -> None:
        if (threads := self.threads) is not None:
            threads.add_user()

    def remaining(self) -> float:
        return 0.0 if self.is_stopped() else max(0.0, self._deadline - self._margin - now())

    def finish(self, error: BaseException | None) -> float:
        """Ends the request after the work returned or raised `error`. Returns how long to wait for `is_settled`."""
        if self.is_inherited():
            return 0
        with self._changed:
            if self._report is None:
                reason = self.stop_reason() or error
                self._report = _run_report(reason) if "once" in self.fields else {}
                self._finishing.cancel()
                if "once" in self.fields and self.is_taken and isinstance(reason, SystemExit) and not reason.code:
                    logger.warning(_EXIT_WARNING, self.fields["once"], self.name)
                self._notify()
            elif self._is_retrying_release:
                # The caller tries again, and so waits for the retries of the release.
                self._failure = None
        return self._timeout + _WITHDRAWAL_GRACE if self.is_taken and self.leftover is None else _WITHDRAWAL_GRACE

    def is_finished(self) -> bool:
        return self._report is not None

    def is_inherited(self) -> bool:
        # This also covers servers that fork in C without running the hooks of os.register_at_fork.
        return os.getpid() != self._pid

    def is_done(self) -> bool:
        is_needed = not self._is_in_background or (self._delays_closing and self.is_finished() and not self.leftover)
        return not (self._is_running and is_needed) or self.is_inherited()

    def is_settled(self) -> bool:
        """Whether the caller can be told the result. A failed release is then still retried."""
        return self.is_done() or self._is_in_background or (self.is_taken and self._failure is not None)

    def conclude(self, *, must_confirm: bool) -> None:
        """Raises if work that returned normally was not protected to its end, or did not complete its run."""
        is_run = "once" in self.fields
        if self.is_inherited() or self._loss is not None or (is_run and self._report != {"outcome": "done"}):
            self.check()
        if (is_run or must_confirm) and (self._is_running or self._failure is not None):
            raise self._failure or Unavailable("unreachable", f"no node confirmed the release of lock {self.name!r}")

    def close(self) -> None:
        """Asks the work to stop. A lock with a block keeps being renewed until that block has ended."""
        with self._changed:
            self.is_closing = True
            self._notify()
            if self.holder is None or not self.is_taken:
                self.finish(None)

    def lose(self, loss: LockLost) -> None:
        with self._changed:
            if self._loss is None:
                details = {"lock": self.name} | loss.details
                self._loss = LockLost(f"lock {details['lock']!r} is lost: {loss.detail}", details)
                self._notify()

    def wait_for(self, condition: Callable[[], bool], timeout: float = math.inf) -> bool:
        until = now() + timeout
        # After a fork the mutex may be held by a thread that no longer exists, so look before taking it.
        if condition():
            return True
        with self._changed:
            while not (is_met := condition()) and now() < until:
                self._changed.wait(min(until - now(), self.next_check()))
        return is_met

    def next_check(self) -> float:
        """Returns how long a reader may sleep before it must read the clock again."""
        return min(CLOCK_CHECK_INTERVAL, self.remaining() or math.inf)

    @contextlib.contextmanager
    def listening(self, listener: Callable[[], object]) -> Iterator[None]:
        """Calls the listener after every change, on any thread."""
        self._listeners.add(listener)
        try:
            yield
        finally:
            self._listeners.discard(listener)

    def _current_loss(self) -> LockLost | None:
        with self._changed:
            if self._loss is None and self.grant and not self.is_finished():
                if self._transport.router.has_left(self.cluster):
                    self.lose(LockLost("the endpoints now belong to a different cluster"))
                elif now() >= self._deadline - self._margin:
                    if self._hold_limit - self._deadline < self._margin:
                        self.lose(LockLost("it reached its maximum hold time", {"endedBy": "max_hold"}))
                    else:
                        self.lose(LockLost(f"its lease was not renewed in time{self._renewal_failure}"))
            return self._loss

    def _notify(self) -> None:
        with self._changed:
            self._changed.notify_all()
        for listener in list(self._listeners):
            listener()

    # The thread's side.

    def _run(self, delay: float) -> None:
        _running.add(self)
        try:
            with contextlib.suppress(Forked):
                self._serve(delay)
        finally:
            _running.discard(self)

    def _serve(self, delay: float) -> None:
        try:
            self._finishing.sleep(delay)
            self._acquire()
            self._keep_alive()
            if self.is_taken:
                self._release()
        except Exception as error:
            self._failure = error
            if self.is_taken:
                logger.warning("lock %r was not released, and expires after its TTL: %s", self.name, error)
            self._notify()
        finally:
            if not self.is_taken:
                self._withdraw()
            self._is_running = False
            self._notify()

    def _acquire(self) -> None:
        wait_until = now() + self._wait
        until = wait_until + self._timeout
        while True:
            self._id = secrets.token_hex(16)
            try:
                return self._accept(self._poll(wait_until, until), until)
            except HoldfastError as error:
                # The grant ended before the work could start, for example because its response was lost or late.
                if error.code not in ("already_released", "lock_lost") or now() >= until:
                    raise
            self._withdraw()

    def _acquire_path(self) -> str:
        return f"{self.path}/acquire"

    def _poll(self, wait_until: float, until: float) -> Response:
        """Repeats the acquire until it is granted. The request ID keeps its queue position, at any node."""

        def body(poll: float) -> Json:
            # A wait that is over asks for 1 ms, because 0 would turn the retry into a try-lock.
            wait_ms = 0 if self._wait == 0 else max(1, math.ceil(min(wait_until - now(), _WAIT_MAX) * 1000))
            return self.fields | {"requestId": self._id, "waitMs": wait_ms, "pollMs": math.ceil(poll * 1000)}

        # The poll outlasts a short wait, so that the node ends it with a rejection.
        call = Call("POST", self._acquire_path(), body, {"requestId": self._id}, poll=min(_POLL, self._wait + 0.25))
        try:
            while (response := self._call(call, until)).status == 202:
                # Cluster time stops during an outage, so the cluster may consider the wait far from over.
                if now() > wait_until + 1:
                    raise LockBusy("wait_timeout", f"lock {self.name!r} was not free within {self._wait:g} seconds")
                # A node that is shutting down ends a poll early.
                self._finishing.sleep(response.sent_at + 0.1 - now())
        except BaseException as error:
            # A rejection settles only the attempt that it responds to.
            was_rejected = isinstance(error, HoldfastError) and "status" in error.details
            self._may_exist = call.sent > (1 if was_rejected else 0)
            raise
        self._may_exist = True
        return response

    def _accept(self, response: Response, until: float) -> None:
        grant = response.body
        self.cluster = response.cluster
        self._hold_limit = response.sent_at + grant.get("maxValidForMs", math.inf) / 1000
        self._extend(response)
        if grant.get("mustConfirm"):
            self._call(self._token_call("confirm", grant), until)
        if now() >= self._renew_at:
            self._extend(self._renew(grant, until))
        if now() >= self._deadline - self._margin:
            raise LockLost(f"the grant of lock {self.name!r} arrived so late that it may have expired")
        logger.debug("acquired lock %r with token %d", self.name, _tokens_in(grant)[self.name])
        self.grant = grant
        self._notify()

    def _renew(self, grant: Json, until: float) -> Response:
        return self._call(self._token_call("renew", grant), until)

    def _extend(self, response: Response) -> None:
        with self._changed:
            # A response that arrives after the deadline must not revive the lock.
            self._current_loss()
            self._deadline = min(self._hold_limit, response.sent_at + response.body["validForMs"] / 1000)
        # This is the rule behind `renewInMs`, which older nodes omit.
        # Near the maximum hold time a renewal no longer moves the deadline, and the next one would be due at once.
        self._renew_at = max(self._deadline - self.ttl * 2 / 3, response.sent_at + self.ttl / 6)
        self._renewal_failure = ""

    def _keep_alive(self) -> None:
        """Renews the lease until the work has ended or the lock is lost."""
        failures = 0
        while not self.is_finished() and self._current_loss() is None:
            if now() < self._renew_at and not self._transport.router.claim_refresh():
                interval = min(check_interval(threads=len(_running)), self.remaining() or math.inf)
                self._finishing.sleep(min(self._renew_at - now(), interval))
                continue
            try:
                self._extend(self._renew(self.grant, self._deadline - self._margin))
                failures = 0
            except LockLost as loss:
                self.lose(loss)
            except ClientClosed:
                break
            except Exception as error:
                # The lease is still valid. A denied key may be replaced in its file before the deadline.
                failures += 1
                self._renewal_failure = f" ({error})"
                self._renew_at = now() + backoff(failures, first=0.1, longest=1)
                if failures == 1:
                    logger.warning("could not renew lock %r: %s", self.name, error)

    def _release(self) -> None:
        if self._loss is not None:
            logger.warning("%s", self._loss.detail)
            if self._loss.ended_by not in (None, "revoked") and len(self.names) == 1:
                return
            # A revoked lock stays held until its deadline, and passes on earlier if the work stops before that.
            if self._loss.ended_by is None or not self.wait_for(self.is_finished, self._deadline - now()):
                self._release_lost()
                return
        if not self._outlast_leftover(self._deadline):
            return
        call = self._release_call()
        try:
            response = self._send_release(call)
            self._check_release(response.body)
        except LockLost as loss:
            # A lease that ran out while its release was on the way has protected all the work.
            has_run_out = now() >= self._deadline and loss.ended_by in ("expired", "max_hold", None)
            if "once" in self.fields or not has_run_out:
                self.lose(loss)
            return
        releases = response.body["released"] if "locks" in self.grant else [response.body]
        if any(each.get("repeated") for each in releases) and call.sent == 1:
            self.lose(LockLost("another client released it", {"endedBy": "released"}))
        logger.debug("released lock %r", self.name)

    def _release_call(self) -> Call:
        return self._token_call("release", self.grant, self._report)

    def _check_release(self, body: Json) -> None:
        for stale in body.get("stale", ()):
            raise LockLost("it had already ended", stale)

    def _outlast_leftover(self, until: float) -> bool:
        """Waits for the work that has outlived the block. Returns False if it has not ended in time."""
        warn_at = now() + _LEFTOVER_WARN_AFTER
        while self.leftover is not None and self.leftover.is_running():
            if now() >= warn_at:
                warn_at = math.inf
                logger.warning("the release of lock %r waits for %s", self.name, self.leftover.describe())
            if now() >= until:
                logger.warning("lock %r was left to expire, because a thread may still work under it", self.name)
                return False
            time.sleep(_LEFTOVER_CHECK_INTERVAL)
        return True

    def _release_lost(self) -> None:
        """Releases a grant that may still exist, once its work has returned. The caller does not wait for this."""
        self._delays_closing = self._is_in_background = True
        self._notify()
        until = now() + _LOST_WORK_WAIT
        while not self.is_finished() and not self.retrying.is_canceled and now() < until:
            self._finishing.sleep(check_interval(threads=len(_running)))
        if not self.is_finished() or not self._outlast_leftover(until):
            return
        for duration in _LOST_RELEASE_GRACE, _LOST_RELEASE_RETRY:
            try:
                self._transport.call(self._release_call(), until=now() + duration, cancellation=self.retrying)
                return
            except HoldfastError as error:
                logger.debug("the lost lock %r was not released: %s", self.name, error)
                if not isinstance(error, Unavailable):
                    return
            self._delays_closing = False
            self._notify()

    def _send_release(self, call: Call) -> Response:
        try:
            return self._transport.call(call, until=now() + self._timeout, cancellation=ProcessCancellation(self._pid))
        except Unavailable as error:
            if now() >= self._deadline:
                raise
            logger.warning("lock %r was not released, and the client retries until it expires: %s", self.name, error)
            self._is_retrying_release = True
            self._failure = error
            self._notify()
            try:
                response = self._transport.call(call, until=self._deadline, cancellation=self.retrying)
            except ClientClosed:
                raise error from None
            finally:
                # Under the mutex, so that `finish` cannot clear a final failure.
                with self._changed:
                    self._is_retrying_release = False
        self._failure = None
        return response

    def _withdraw(self) -> None:
        """Cancels a request that may be queued, granted or still in flight. Otherwise it could block the lock."""
        if not self._may_exist:
            return
        self._may_exist = False
        call = Call("DELETE", f"{self.path}/requests/{self._id}", is_withdrawal=True)
        try:
            self._transport.call(call, until=now() + self._timeout, cancellation=ProcessCancellation(self._pid))
        except HoldfastError as error:
            logger.warning("the request for lock %r was not withdrawn, and expires by itself: %s", self.name, error)

    def _token_call(self, action: str, grant: Json, fields: Json | None = None) -> Call:
        path, token = f"{lock_path(grant['lock'])}/{action}", {"token": grant["token"]}
        lane: LaneName = "release" if action == "release" else "renew"
        return Call("POST", path, token | (fields or {}), token, cluster=self.cluster, lane=lane)

    def _call(self, call: Call, until: float) -> Response:
        return self._transport.call(call, until=until, cancellation=self._finishing)


class MultiRequest(Request):
    """A request for a multi-lock. Its locks are renewed together, and the loss of one stops the work under all."""

    def __init__(self, transport: Transport, names: list[str], fields: Json, *, wait: float, timeout: float) -> None:
        super().__init__(transport, names[0], fields | {"locks": names}, wait=wait, timeout=timeout)
        self.names = names

    def _acquire_path(self) -> str:
        return "/v1/locks/acquire"

    def _renew(self, grant: Json, until: float) -> Response:
        """Renews the locks concurrently, and returns the response with the earliest deadline."""
        results: queue.SimpleQueue[Response | BaseException] = queue.SimpleQueue()

        def renew(one: Json) -> None:
            try:
                results.put(self._call(self._token_call("renew", one), until))
            except LockLost as loss:
                results.put(LockLost(loss.detail, {"lock": one["lock"]} | loss.details))
            except BaseException as error:
                results.put(error)

        for one in grant["locks"]:
            try:
                threading.Thread(target=renew, args=(one,), name=f"holdfast {one['lock']}", daemon=True).start()
            except RuntimeError:
                # The process has run out of threads, or is exiting.
                renew(one)
        responses = []
        for _ in grant["locks"]:
            if isinstance(result := results.get(), BaseException):
                raise result
            responses.append(result)
        return min(responses, key=lambda each: each.sent_at + each.body["validForMs"] / 1000)

    def _release_call(self) -> Call:
        locks = [{"lock": name, "token": token} for name, token in self.tokens().items()]
        return Call("POST", "/v1/locks/release", {"locks": locks}, cluster=self.cluster, lane="release")


def _tokens_in(grant: Json) -> dict[str, int]:
    return {each["lock"]: each["token"] for each in grant.get("locks", [grant])}


def _run_report(reason: BaseException | None) -> Json:
    """Returns the outcome of an attempt at a run. An orderly shutdown does not use up an attempt."""
    if reason is None:
        return {"outcome": "done"}
    is_shutdown = isinstance(reason, ClientClosed | KeyboardInterrupt | asyncio.CancelledError) or (
        isinstance(reason, SystemExit) and not reason.code
    )
    return {"outcome": "interrupted" if is_shutdown else "failed", "cause": cause_of(reason)}


def cause_of(reason: BaseException) -> str:
    text = type(reason).__name__
    # Neither an exception that cannot be printed nor a cause that the API rejects may prevent the release.
    with contextlib.suppress(Exception):
        text = f"{text}: {reason}".removesuffix(": ")
    return re.sub(r"[\s\x00-\x1f\x7f-\x9f\ud800-\udfff\ufeff]+", " ", text[:256]).strip()
