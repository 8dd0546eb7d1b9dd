"""A small Holdfast client for exclusive locks. It needs only the standard library of Python 3.15 or later.

It follows the rules in docs/guides/writing-a-client.md, except those for a gateway with limits: it opens a connection
for each attempt. The package in clients/python is a superset of this file, so prefer that. If you cannot install a
package, copy this file into your project:

    with Client(["http://127.0.0.1:7101"]).lock("report") as lock:
        for row in rows:
            lock.check()
            write(row, fencing_token=lock.token)

All durations are in seconds.
"""

import collections
import contextlib
import http.client
import itertools
import json
import math
import os
import pathlib
import queue
import random
import secrets
import socket
import ssl
import sys
import threading
import time
import urllib.parse

# How long a node may keep a waiting request open before it responds with 202. A short poll exposes a dead node early.
POLL = 3.0
# How long a node may take to respond, in addition to the poll time, before the client tries the next one.
RESPONSE_TIMEOUT = 2.0
# How long a late attempt stays open beside the next ones, because all nodes may be slow.
LATE_RESPONSE_TIMEOUT = 10.0
# The longest sleep between two readings of the clock. Timers do not count the time that the machine is suspended.
CLOCK_CHECK_INTERVAL = 0.5

# `sent_at` is the time just before the attempt was sent, and `attempts` includes that attempt.
Response = collections.namedtuple("Response", "body cluster sent_at attempts")


class HoldfastError(Exception):
    """A failed call. `code` is an error code of the HTTP API, `unreachable` or `lock_lost`."""

    def __init__(self, code, detail):
        super().__init__(f"{code}: {detail}")
        self.code = code
        self.detail = detail


class LockBusy(HoldfastError):
    """Another client held the lock until the wait was over."""


class LockLost(HoldfastError):
    """The lock is lost, or may be. Stop the work. `ended_by` says how the grant ended, if that is known."""

    def __init__(self, detail, ended_by=None):
        super().__init__("lock_lost", detail)
        self.ended_by = ended_by


def now():
    """Reads a monotonic clock that keeps counting while the machine is suspended, unlike time.monotonic()."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    if sys.platform == "darwin":
        return time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.monotonic()


def backoff(failures):
    """Returns an exponential delay with jitter, so that clients that failed together do not retry together."""
    return min(1.0, 0.05 * 2 ** min(failures, 5)) * random.uniform(0.5, 1)


class Client:
    def __init__(self, endpoints=None, *, key=None, key_file=None, ca_file=None, timeout=10.0, owner=None):
        """`endpoints` lists the URLs of the nodes. It, the key and the CA file default to the HOLDFAST_* variables.

        `timeout` limits how long a call is retried during an outage. `owner` is the name under which operators see this
        client. The default is the host name and process ID.
        """
        if endpoints is None:
            endpoints = os.environ.get("HOLDFAST_ENDPOINTS", "").replace(",", " ").split()
        self._endpoints = [urllib.parse.urlsplit(url.strip()) for url in endpoints]
        if not self._endpoints or any(url.scheme not in ("http", "https") for url in self._endpoints):
            raise ValueError("endpoints must be a list of URLs, such as ['http://127.0.0.1:7101']")
        self._current = 0
        if key is None and key_file is None:
            key, key_file = os.environ.get("HOLDFAST_KEY"), os.environ.get("HOLDFAST_KEY_FILE")
        self._key = key
        self._key_file = key_file
        self._tls = ssl.create_default_context(cafile=ca_file or os.environ.get("HOLDFAST_CA_FILE") or None)
        self._timeout = timeout
        self._owner = owner

    @contextlib.contextmanager
    def lock(self, name, *, ttl=30.0, wait=60.0, max_hold=None):
        """Acquires the lock, renews it in a thread, and releases it when the block ends.

        Raises LockBusy if the lock is not free within `wait`. Raises LockLost at the end of the block if the lock was
        lost meanwhile, even if the work completed. With `max_hold`, the lock is lost after that time despite renewals.
        """
        path = "/v1/locks/" + urllib.parse.quote(name, safe="")
        lock = self._acquire(path, ttl, wait, max_hold)
        try:
            threading.Thread(target=lock._keep_alive, daemon=True).start()
            yield lock
            lock.check()
        finally:
            loss = lock._release()
        if loss:
            raise loss

    def _acquire(self, path, ttl, wait, max_hold):
        wait_until = now() + wait
        while True:
            try:
                return self._request(path, ttl, wait, max_hold, wait_until)
            except HoldfastError as error:
                # The grant ended before the work could start, for example because its response was lost or late.
                if error.code not in ("already_released", "lock_lost") or now() >= wait_until + self._timeout:
                    raise

    def _request(self, path, ttl, wait, max_hold, wait_until):
        request_id = secrets.token_hex(16)
        until = wait_until + self._timeout
        options = {
            "requestId": request_id,
            "owner": self._owner or f"{socket.gethostname()}:{os.getpid()}",
            "ttlMs": round(ttl * 1000),
            "maxHoldMs": round((max_hold or 0) * 1000),
            "pollMs": round(POLL * 1000),
        }

        def body():
            # Every attempt starts a new `waitMs`, so send only the time that is left. 0 would make a retry a try-lock.
            left = min(wait_until - now(), 240)
            return options | {"waitMs": max(1, round(left * 1000)) if wait else 0}

        try:
            grant = self._call("POST", f"{path}/acquire", body, until, poll=POLL)
            lock = Lock(self, path, min(ttl, max_hold or ttl), grant)
            # A grant that arrived late may have expired, so renew it before the work starts.
            if now() >= lock._renew_at:
                lock._extend(lock._call("renew", until))
            lock.check()
            return lock
        except BaseException:
            # An attempt may be queued, granted or in flight, even if a later one was rejected. Withdraw it.
            with contextlib.suppress(HoldfastError):
                self._call("DELETE", f"{path}/requests/{request_id}", None, now() + self._timeout)
            raise

    def _call(self, method, path, body, until, *, cluster=None, poll=0.0, timeout=RESPONSE_TIMEOUT):
        """Retries an idempotent request until it succeeds, a node rejects it, or the time `until` has passed.

        `body` is None, or a function that returns the body of an attempt. `cluster` is the ID of the only cluster in
        which the call may take effect.
        """
        failures = denials = 0
        results = queue.SimpleQueue()

        def attempt(index):
            try:
                results.put((now(), *self._send(index, method, path, body, cluster, poll + LATE_RESPONSE_TIMEOUT)))
            except Exception as error:
                results.put(error)

        for attempts in itertools.count(1):
            index = self._current
            threading.Thread(target=attempt, args=(index,), daemon=True).start()
            try:
                if isinstance(result := results.get(timeout=poll + timeout), Exception):
                    raise result
                sent_at, status, response, responder = result
            except (OSError, http.client.HTTPException, ValueError, queue.Empty) as error:
                status, response = None, {"detail": f"{self._endpoints[index].geturl()}: {str(error) or 'timed out'}"}
            if status == 200:
                return Response(response, responder, sent_at, attempts)
            code, detail = response.get("code", "unreachable"), response.get("detail", f"status {status}")
            if code == "token_stale":
                raise LockLost(f"{code}: {detail}", response.get("endedBy"))
            if code in ("unauthenticated", "forbidden"):
                # This node may have an old access file, so ask others too.
                denials += 1
                if denials > len(self._endpoints) / 2:
                    raise HoldfastError(code, detail)
            elif status is not None and 400 <= status < 500:
                raise (LockBusy if status == 423 else HoldfastError)(code, detail)
            if now() >= until:
                raise HoldfastError(code, detail)
            # 202 means "still queued": poll the same node again at once.
            if status != 202:
                self._current = (index + 1) % len(self._endpoints)
                time.sleep(backoff(failures))
                failures += 1

    def _send(self, index, method, path, body, cluster, timeout):
        """Makes one attempt on a new connection. Raises ValueError if the response is not from the right cluster."""
        url = self._endpoints[index]
        if url.scheme == "https":
            connection = http.client.HTTPSConnection(url.netloc, timeout=timeout, context=self._tls)
        else:
            connection = http.client.HTTPConnection(url.netloc, timeout=timeout)
        headers = {"Holdfast-Api": "7"} | ({"Holdfast-Cluster": cluster} if cluster else {})
        # Every attempt reads the file, because the key may be rotated.
        if key := pathlib.Path(self._key_file).read_text().strip() if self._key_file else self._key:
            headers["Authorization"] = f"Bearer {key}"
        with contextlib.closing(connection):
            if body is None:
                connection.request(method, path, headers=headers)
            else:
                headers["Content-Type"] = "application/json"
                connection.request(method, path, json.dumps(body()).encode(), headers)
            reply = connection.getresponse()
            status, responder, response = reply.status, reply.getheader("Holdfast-Cluster"), json.load(reply)
        is_problem = isinstance(response, dict) and str(response.get("type")).startswith("urn:holdfast:error:")
        if not (is_problem or (isinstance(response, dict) and status in (200, 202))):
            raise ValueError(f"the response with status {status} is not from a Holdfast node")
        # A proxy may strip the header of the request or that of the response.
        if response.get("code") == "wrong_cluster" or (cluster and responder and responder != cluster):
            raise ValueError(f"it belongs to another cluster than {cluster}")
        return status, response, responder


class Lock:
    """A held lock. Send `token` to the resource with every write, and every read on which one depends."""

    def __init__(self, client, path, ttl, grant):
        self.token = grant.body["token"]
        self.lost = LostEvent(self)
        self._client = client
        self._path = path
        self._ttl = ttl
        self._cluster = grant.cluster
        self._margin = min(1.0, max(0.05, ttl / 20))
        self._hold_limit = grant.sent_at + grant.body.get("maxValidForMs", math.inf) / 1000
        self._stopped = threading.Event()
        self._loss = None
        self._extend(grant)

    def remaining(self):
        """Returns how much longer the lock is certainly held, minus a safety margin. Once it is 0, it stays 0."""
        # Read the clock here. The renewal thread cannot report a loss while it is blocked or starved.
        left = self._deadline - self._margin - now()
        if left <= 0 and self._hold_limit - self._deadline < self._margin:
            self._stop(LockLost("the lock reached its maximum hold time", "max_hold"))
        elif left <= 0:
            self._stop(LockLost("the lease was not renewed before its deadline"))
        return 0.0 if self._stopped.is_set() else left

    def check(self):
        """Raises LockLost unless the lock is still held. Call it before each step of the work."""
        if self.remaining() == 0:
            raise LockLost(self._loss.detail, self._loss.ended_by)

    def _stop(self, loss):
        self._loss = self._loss or loss
        self._stopped.set()

    def _call(self, action, until):
        path, body = f"{self._path}/{action}", {"token": self.token}
        timeout = min(RESPONSE_TIMEOUT, self._ttl / 6)
        return self._client._call("POST", path, lambda: body, until, cluster=self._cluster, timeout=timeout)

    def _extend(self, response):
        self._deadline = min(self._hold_limit, response.sent_at + response.body["validForMs"] / 1000)
        self._renew_at = response.sent_at + response.body["renewInMs"] / 1000

    def _keep_alive(self):
        failures = 0
        while not self.lost.wait(max(0.0, self._renew_at - now())):
            try:
                renewal = self._call("renew", self._deadline - self._margin)
                # A response that arrives after the deadline must not revive the lock.
                self.check()
                self._extend(renewal)
                failures = 0
            except LockLost as loss:
                self._stop(loss)
            except HoldfastError:
                # Only `token_stale` ends the lease early. Even a denied key may be accepted again in time.
                self._renew_at = now() + backoff(failures)
                failures += 1

    def _release(self):
        """Returns a LockLost if the release shows that the lock was taken away while the work ran."""
        self._stop(LockLost("the lock was released", "released"))
        try:
            response = self._call("release", now() + self._client._timeout)
        except LockLost as loss:
            # A lease that ran out while its release was on the way has protected all the work.
            return None if loss.ended_by in ("expired", "max_hold", None) and now() >= self._deadline else loss
        except HoldfastError:
            # The lock expires at the end of its TTL.
            return None
        if response.body.get("repeated") and response.attempts == 1:
            return LockLost("another client released the lock", "released")
        return None


class LostEvent:
    """Like a `threading.Event` that is set when the work must stop. Wait for it to interrupt work that cannot check."""

    def __init__(self, lock):
        self._lock = lock

    def is_set(self):
        return self._lock.remaining() == 0

    def wait(self, timeout=None):
        """Returns True as soon as the event is set, or False after the timeout."""
        until = math.inf if timeout is None else now() + timeout
        while (left := min(self._lock.remaining(), until - now())) > 0:
            self._lock._stopped.wait(min(left, CLOCK_CHECK_INTERVAL))
        return self.is_set()
