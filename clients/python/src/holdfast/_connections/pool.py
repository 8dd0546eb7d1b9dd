"""The pool of connections to one endpoint.

An endpoint may be a load balancer, or a DNS name with several addresses, so its connections can lead to different
nodes. A connection that fails therefore says little about a new one, or about one that works.

Renewals and releases have reserved connections. The client's waiters can otherwise occupy every connection that a
gateway allows, or every one that is left while DNS is down. They also have their own queue for handshakes.

Handshakes run in background threads, so that their calls can leave at any time. Only a renewal performs its own: if the
application keeps the GIL for a second at a time, each handover to another thread costs seconds of the lease.
"""

import contextlib
import functools
import math
import os
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from .._base.cancellation import Cancellation
from .._base.clock import CLOCK_CHECK_INTERVAL, now
from .._base.thread_cache import ThreadCache, are_threads_greenlets
from .._errors import ClientClosed
from .._settings.credential_reader import CredentialReader
from .._settings.endpoints import Endpoint
from .alarm import Alarm
from .connector import Connector, Dial, Handshake
from .dialer import Dialer, WaitingCall
from .http import NETWORK_ERRORS, Connection, HttpResponse

# Concurrent callers beyond this number must keep opening connections, each with its own TLS handshake.
_IDLE_CONNECTIONS_MAX = 64
# Connections count toward quotas, so only a few outlast the idle timeout.
_LASTING_CONNECTIONS = 8
_IDLE_TIMEOUT = 10.0
# Gateways soon time out a connection that has never had a request, and log that as an error.
_UNUSED_TIMEOUT = 4.0
_LATE_RESPONSE_TIMEOUT = 5.0
# It is far longer than the patience of a call, because repeating a slow handshake would make the node slower still.
_LONG_HANDSHAKE_TIMEOUT = 20.0
# Each handshake with a silent node keeps a thread and a socket, so only this many at a time get the long timeout.
_LONG_HANDSHAKES_MAX = 4
_HANDSHAKE_TIMEOUT = 5.0
# How often a call that performs a handshake looks for a freed connection, and for its cancellation.
_DIAL_TURN = 0.05


class _IdleConnections:
    """A stack of connections that no call uses. Those beyond the `lasting` newest are closed after the idle timeout.

    A thread runs only while there is such a surplus, so a client with few concurrent calls has none.
    """

    def __init__(self, *, lasting: int, timeout: float = _IDLE_TIMEOUT) -> None:
        self._timeout = timeout
        self._lasting = lasting
        self._pid = os.getpid()
        self._changed = threading.Condition()
        # Each connection with the time at which it expires, oldest first.
        self._stack: deque[tuple[Connection, float]] = deque()
        self._capacity = _IDLE_CONNECTIONS_MAX
        self._has_expiry_thread = False

    def __len__(self) -> int:
        return len(self._stack)

    def take(self, *, idle_after: float) -> Connection | None:
        """Takes the newest connection, if it became idle after the given time."""
        if not self._stack:
            return None
        with self._changed:
            if not self._stack:
                return None
            connection, expires_at = self._stack[-1]
            if expires_at <= idle_after + self._timeout:
                return None
            self._stack.pop()
            return connection

    def take_all(self) -> list[Connection]:
        with self._changed:
            connections = [connection for connection, _ in self._stack]
            self._stack.clear()
            return connections

    def put(self, connection: Connection, *, is_last_choice: bool = False) -> None:
        with self._changed:
            if len(self._stack) >= self._capacity:
                connection.close()
                return
            if is_last_choice and self._stack:
                _, oldest_expiry = self._stack[0]
                self._stack.appendleft((connection, oldest_expiry))
            else:
                self._stack.append((connection, now() + self._timeout))
            if len(self._stack) > self._lasting and not self._has_expiry_thread:
                self._start_expiry_thread()

    def close(self) -> None:
        """Closes all connections, including those that are put back later."""
        if os.getpid() != self._pid:
            # A child closes its copies when it exits. The thread that held the mutex during the fork is gone.
            self._changed = threading.Condition()
        with self._changed:
            self._capacity = 0
            while self._stack:
                self._close_oldest()
            self._changed.notify()

    def _start_expiry_thread(self) -> None:
        try:
            threading.Thread(target=self._expire_surplus, name="holdfast idle connections", daemon=True).start()
        except RuntimeError:
            # The process has run out of threads, or is exiting.
            self._close_oldest()
        else:
            self._has_expiry_thread = True

    def _expire_surplus(self) -> None:
        with self._changed:
            while len(self._stack) > self._lasting:
                _, expires_at = self._stack[0]
                if now() >= expires_at:
                    self._close_oldest()
                else:
                    self._changed.wait(CLOCK_CHECK_INTERVAL)
            self._has_expiry_thread = False

    def _close_oldest(self) -> None:
        connection, _ = self._stack.popleft()
        connection.close()


@dataclass(frozen=True)
class SetAside:
    """The connections that were idle when a response became overdue. They may lead to the same frozen node."""

    idle: tuple[Connection, ...] = ()
    reserved: tuple[Connection, ...] = ()

    def close(self) -> None:
        for connection in self.idle + self.reserved:
            connection.close()


class Pool:
    """Gives each call the first connection to one endpoint that is freed or opened, and keeps some for reuse."""

    def __init__(self, endpoint: Endpoint, credentials: CredentialReader, threads: ThreadCache) -> None:
        self.endpoint = endpoint
        self.failed_at = -math.inf
        self.responded_at = -math.inf
        # The endpoint has asked the client to send less, so only urgent calls use it before this time.
        self.resume_at = -math.inf
        self._connector = Connector(endpoint, credentials)
        self._threads = threads
        self._mutex = threading.RLock()
        self._outer_mutex = threading.RLock()
        self._mutex_condition = threading.Condition(self._mutex)
        self._urgent_dialer = Dialer()
        self._ordinary_dialer = Dialer()
        self._idle = _IdleConnections(lasting=_LASTING_CONNECTIONS)
        # These have no timeout, because the next renewals may be hours away and must not depend on new connections.
        self._reserved = _IdleConnections(lasting=_IDLE_CONNECTIONS_MAX)
        # New connections whose calls have found another one first.
        self._unused = _IdleConnections(lasting=0, timeout=_UNUSED_TIMEOUT)
        for stack in self._idle, self._reserved, self._unused:
            weakref.finalize(self, stack.close)
        self._long_handshakes = threading.Semaphore(_LONG_HANDSHAKES_MAX)
        self._late_readers = threading.Semaphore(_IDLE_CONNECTIONS_MAX)
        self._late_reads = Cancellation()
        self._alarm: Alarm | None = None
        self._pid = os.getpid()

    @property
    def has_reserve(self) -> bool:
        return bool(self._reserved)

    @property
    def has_unused(self) -> bool:
        return bool(self._unused)

    def close(self) -> None:
        """Closes the idle connections. Later calls still work, but do not keep theirs."""
        self._late_reads.cancel()
        self._alarm = None
        for stack in self._idle, self._reserved, self._unused:
            stack.close()

    def alarm(self) -> Alarm | None:
        """Returns the alarm for a new attempt, or None if the process has run out of file descriptors."""
        if (alarm := self._alarm) is not None:
            return alarm
        with self._mutex, contextlib.suppress(OSError):
            self._alarm = self._alarm or Alarm()
        return self._alarm

    def ring_alarm(self) -> None:
        """Makes the open attempts at this endpoint late."""
        with self._mutex:
            alarm = self._alarm
            self._alarm = None
        if alarm is not None:
            alarm.ring()

    # Taking a connection.

    def take_idle(self, *, reserved: bool, idle_after: float) -> Connection | None:
        if reserved and (connection := self._reserved.take(idle_after=idle_after)):
            return connection
        return self._idle.take(idle_after=idle_after) or self._unused.take(idle_after=idle_after)

    @contextlib.contextmanager
    def queued(self, call: WaitingCall) -> Iterator[None]:
        """Keeps the call in its queue, so that it can `wait`."""
        dialer = self._dialer_of(call)
        try:
            with self._turn(overtakes=call.is_renewal), self._mutex:
                call.result = self.take_idle(reserved=call.is_urgent, idle_after=call.arrived_at)
                if call.result is None:
                    dialer.add(call)
            yield
        finally:
            if not call.has_taken_result:
                self._withdraw(call)
            if call.dial is not None:
                self._leave_to_thread(dialer, call.dial)

    def wait(self, call: WaitingCall, cancellation: Cancellation, timeout: float = math.inf) -> Connection | None:
        """Returns None if the call must wait again. Raises TimeoutError, or the error of a handshake.

        It usually takes no mutex. A thread that gets one keeps it while it waits for the GIL, and stalls the others.
        """
        dialer = self._dialer_of(call)
        call.woken.clear()
        if call.is_renewal and call.result is None and not self._connector.has_blocking_handshake:
            self._dial_for(call, cancellation, min(timeout, _DIAL_TURN, dialer.next_check(call)))
        if call.result is None:
            if dialer.needs_attention():
                self._start_handshakes(dialer)
            if call.dial is None:
                cancellation.wait(call.woken, min(timeout, dialer.next_check(call)))
        result = call.result
        call.has_taken_result = result is not None
        if isinstance(result, Exception):
            # Many calls share this error, and would all extend its traceback.
            raise result.with_traceback(None)
        if result is None and now() >= dialer.deadline_of(call):
            raise TimeoutError("timed out")
        return result

    def _withdraw(self, call: WaitingCall) -> None:
        dialer = self._dialer_of(call)
        with self._turn(overtakes=call.is_renewal), self._mutex:
            if call in dialer.calls:
                dialer.remove(call)
            elif isinstance(call.result, Connection):
                self._pass_on(call.result, reserved=call.is_urgent and call.result.was_idle)

    def _dialer_of(self, call: WaitingCall) -> Dialer:
        return self._urgent_dialer if call.is_urgent else self._ordinary_dialer

    def _turn(self, *, overtakes: bool) -> contextlib.AbstractContextManager[object]:
        """Lets other calls wait for the pool's mutex only one at a time, so that renewals overtake them.

        A thread that has blocked on a mutex keeps it while it waits for the GIL, and more threads block in that time.
        With 250 threads and little CPU time, such a lock convoy delayed renewals by up to 11 s. The other calls stay in
        it on purpose: threads that wait for the GIL instead wake up every 5 ms, which cost far more leases.

        The main thread takes no turn, because a signal handler could interrupt it and then wait for other threads, as
        `close()` does. Neither does a finalizer whose thread holds the mutex, because the thread whose turn it is would
        be waiting for that mutex.
        """
        is_main_thread = threading.get_ident() == threading.main_thread().ident
        return contextlib.nullcontext() if overtakes or is_main_thread or self._holds_mutex() else self._outer_mutex

    def _holds_mutex(self) -> bool:
        """A reentrant mutex does not reveal its owner, but only the owner may notify its condition."""
        try:
            self._mutex_condition.notify()
        except RuntimeError:
            return False
        return True

    # Opening connections.

    def _dial_for(self, call: WaitingCall, cancellation: Cancellation, turn: float) -> None:
        """Begins or continues the call's own handshake, until the node is silent for a turn.

        The call's patience does not end this, because a node that keeps responding is not the cause of a delay.
        """
        dialer = self._dialer_of(call)
        if call.dial is None and dialer.needs_attention() and (handshake := self._next_handshake(dialer)):
            call.dial = self._connector.dial(handshake, is_renewal=True)
        if (dial := call.dial) is None:
            return
        cancellation.check()
        while dial.step(turn) and call.result is None and now() < call.until:
            cancellation.check()
        if dial.result is not None:
            call.dial = None
            self._conclude(dialer, dial, owner=call)

    def _leave_to_thread(self, dialer: Dialer, dial: Dial) -> None:
        """Lets a handshake finish without its call, so that a later attempt can use the connection."""
        if not self._is_inherited() and not self._start_thread(dialer, dial):
            self._conclude(dialer, dial)

    def _start_handshakes(self, dialer: Dialer) -> None:
        while handshake := self._next_handshake(dialer):
            dial = self._connector.dial(handshake)
            if not self._start_thread(dialer, dial):
                self._finish(dialer, dial, timeout=handshake.patience)
                return

    def _next_handshake(self, dialer: Dialer) -> Handshake | None:
        with self._turn(overtakes=dialer is self._urgent_dialer), self._mutex:
            for overdue in dialer.drop_overdue():
                self._connector.avoid(overdue.address)
            return dialer.begin_handshake()

    def _start_thread(self, dialer: Dialer, dial: Dial) -> bool:
        """Returns False if the process has run out of threads, or is exiting."""
        try:
            self._threads.run(functools.partial(self._serve, dialer, dial), name=f"holdfast {self.endpoint}")
        except RuntimeError:
            return False
        return True

    def _serve(self, dialer: Dialer, dial: Dial) -> None:
        is_long = self._long_handshakes.acquire(blocking=False)
        self._finish(dialer, dial, timeout=_LONG_HANDSHAKE_TIMEOUT if is_long else _HANDSHAKE_TIMEOUT)
        if is_long:
            self._long_handshakes.release()
        if not self._is_inherited():
            self._start_handshakes(dialer)

    def _finish(self, dialer: Dialer, dial: Dial, *, timeout: float) -> None:
        until = time.monotonic() + timeout
        while dial.step(max(until - time.monotonic(), _DIAL_TURN)):
            pass
        self._conclude(dialer, dial)

    def _conclude(self, dialer: Dialer, dial: Dial, *, owner: WaitingCall | None = None) -> None:
        """Ends a dial, and passes on its connection or its error."""
        handshake = dial.handshake
        result = dial.end()
        with self._turn(overtakes=dialer is self._urgent_dialer), self._mutex:
            dialer.end_handshake(handshake, has_succeeded=isinstance(result, Connection))
            if isinstance(result, Exception):
                self._connector.avoid(handshake.address)
                # A hung handshake may be older than any of the calls.
                has_hung = isinstance(result, TimeoutError) and now() >= handshake.due_at
                if not has_hung:
                    dialer.fail_calls(result)
            elif owner in dialer.calls:
                dialer.offer(result, to=owner)
            else:
                self._pass_on(result, reserved=False)

    def _is_inherited(self) -> bool:
        """Whether this thread has survived a fork, as it does under gevent."""
        return os.getpid() != self._pid

    # Returning connections.

    def put_back(self, connection: Connection, *, reserved: bool, is_renewal: bool) -> None:
        connection.was_idle = True
        with self._turn(overtakes=is_renewal):
            self._pass_on(connection, reserved=reserved)

    def put_back_between_polls(self, connection: Connection) -> None:
        """Skips the ordinary queue. A waiter that had to join it could return too late to keep its queue position."""
        connection.was_idle = True
        with self._turn(overtakes=False), self._mutex:
            if not self._urgent_dialer.offer(connection):
                self._idle.put(connection)

    def set_aside(self, connection: Connection, *, reserved: bool) -> SetAside:
        """Steers later calls away from the node behind a connection. The caller must restore or close the result."""
        self._connector.avoid(connection.address)
        idle = (*self._idle.take_all(), *self._unused.take_all())
        if reserved:
            return SetAside(idle, tuple(self._reserved.take_all()))
        return SetAside(idle)

    def avoid(self, connection: Connection, *, reserved: bool) -> None:
        """Like `set_aside`, for a connection that has failed."""
        self.set_aside(connection, reserved=reserved).close()

    def avoid_address(self, connection: Connection) -> None:
        """Lets new connections prefer the endpoint's other addresses, and leaves the open ones alone."""
        self._connector.avoid(connection.address)

    def restore(self, set_aside: SetAside) -> None:
        """Reuses the connections of a node that was only slow. Behind a load balancer, the others may be faster."""
        for connection in set_aside.reserved:
            self._pass_on(connection, reserved=True, is_last_choice=True)
        for connection in set_aside.idle:
            self._pass_on(connection, reserved=False, is_last_choice=True)

    def reclaim(self, connection: Connection, set_aside: SetAside, is_healthy: Callable[[HttpResponse], bool]) -> None:
        """Reads a response that its call no longer needs in the background, so that the connection can be reused."""
        connection.was_idle = True
        held = SetAside((connection, *set_aside.idle), set_aside.reserved)

        def read() -> None:
            reply = None
            with contextlib.suppress(ClientClosed, *NETWORK_ERRORS), self._late_reads.using(connection.socket):
                reply = connection.receive(wait=_LATE_RESPONSE_TIMEOUT, read_timeout=_LATE_RESPONSE_TIMEOUT)
            self._late_readers.release()
            if reply is not None and not reply.will_close and is_healthy(reply):
                self.restore(held)
            else:
                held.close()

        # A frozen node must not double the threads and sockets of a client with many waiters. A greenlet would
        # survive a fork, and read the responses of the parent.
        if are_threads_greenlets() or not self._late_readers.acquire(blocking=False):
            held.close()
            return
        try:
            self._threads.run(read, name=f"holdfast {self.endpoint}")
        except RuntimeError:
            self._late_readers.release()
            held.close()

    def _pass_on(self, connection: Connection, *, reserved: bool, is_last_choice: bool = False) -> None:
        with self._mutex:
            if self._urgent_dialer.offer(connection) or (not reserved and self._ordinary_dialer.offer(connection)):
                return
            if connection.was_idle:
                stack = self._reserved if reserved else self._idle
                stack.put(connection, is_last_choice=is_last_choice)
            else:
                connection.was_unused = True
                self._unused.put(connection)
