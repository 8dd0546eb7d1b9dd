"""A small Holdfast client for exclusive locks. It needs only the standard library of Python 3.9 or later.

It follows the rules in docs/guides/writing-a-client.md. The package in clients/python is a superset of this file, so
prefer that. If you cannot install a package, copy this file into your project:

    with Client(["http://127.0.0.1:7101"]).lock("report") as lock:
        for row in rows:
            lock.check()
            write(row, fencing_token=lock.token)

All durations are in seconds.
"""

import contextlib
import http.client
import itertools
import json
import os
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


class HoldfastError(Exception):
    """A failed call. `code` is an error code of the HTTP API, `unreachable` or `lock_lost`."""

    def __init__(self, code, detail):
        super().__init__(f"{code}: {detail}")
        self.code = code


class LockBusy(HoldfastError):
    """Another client held the lock until the wait was over."""


class LockLost(HoldfastError):
    """The lock is lost, or may be. Stop the work that it protected."""

    def __init__(self, detail):
        super().__init__("lock_lost", detail)


def now():
    """Reads a monotonic clock that keeps counting while the machine is suspended, unlike time.monotonic()."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    if sys.platform == "darwin":
        return time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.monotonic()


class Client:
    def __init__(self, endpoints, *, key=None, ca_file=None, timeout=10.0, owner=None):
        """`endpoints` lists the URLs of the nodes. `timeout` limits how long a call is retried during an outage.

        `owner` is the name under which operators see this client. The default is the host name and process ID.
        """
        self._endpoints = [urllib.parse.urlsplit(url.strip()) for url in endpoints]
        if not self._endpoints or any(url.scheme not in ("http", "https") for url in self._endpoints):
            raise ValueError("endpoints must be a list of URLs, such as ['http://127.0.0.1:7101']")
        self._current = 0
        self._headers = {} if key is None else {"Authorization": f"Bearer {key}"}
        self._tls = ssl.create_default_context(cafile=ca_file)
        self._timeout = timeout
        self._owner = owner

    @contextlib.contextmanager
    def lock(self, name, *, ttl=30.0, wait=60.0):
        """Acquires the lock, renews it in a thread, and releases it when the block ends.

        Raises LockBusy if the lock is not free within `wait`. Raises LockLost at the end of the block if the lock was
        lost meanwhile, even if the work completed.
        """
        path = "/v1/locks/" + urllib.parse.quote(name, safe="")
        lock = self._acquire(path, ttl, wait)
        try:
            threading.Thread(target=lock._keep_alive, daemon=True).start()
            yield lock
            lock.check()
        finally:
            was_held = self._release(path, lock)
        if not was_held:
            raise LockLost("the lock was taken away before its release")

    def _acquire(self, path, ttl, wait):
        request_id = secrets.token_hex(16)
        wait_until = now() + wait
        owner = self._owner or f"{socket.gethostname()}:{os.getpid()}"
        options = {"requestId": request_id, "owner": owner, "ttlMs": round(ttl * 1000), "pollMs": int(POLL * 1000)}

        def body():
            # Every attempt starts a new `waitMs`, so send only the time that is left.
            return {**options, "waitMs": round(max(0, wait_until - now()) * 1000)}

        try:
            until = wait_until + self._timeout
            grant, sent_at = self._call("POST", f"{path}/acquire", body, until, POLL + RESPONSE_TIMEOUT)
            lock = Lock(self, path, grant["token"], ttl, sent_at + grant["validForMs"] / 1000)
            # A grant that arrived late has little time left, so renew it before the work starts.
            if lock._renewal_in() <= 0:
                lock._renew(until)
            return lock
        except BaseException:
            # An attempt may still be queued or in flight, also after Ctrl-C. Withdraw it, or it could get the lock.
            with contextlib.suppress(HoldfastError):
                self._call("DELETE", f"{path}/requests/{request_id}", None, now() + self._timeout)
            raise

    def _release(self, path, lock):
        """Returns False if the cluster reports that the grant had already ended."""
        lock._stop("the lock was released")
        try:
            self._call("POST", f"{path}/release", lambda: {"token": lock.token}, now() + self._timeout)
        except HoldfastError as error:
            # After any other error the lock expires at the end of its TTL.
            return error.code != "token_stale"
        return True

    def _call(self, method, path, body, until, timeout=RESPONSE_TIMEOUT):
        """Retries an idempotent request until it succeeds, is rejected, or the time `until` has passed.

        `body` is None, or a function that returns the body of an attempt. Returns the response and the time just
        before the successful attempt was sent.
        """
        for attempt in itertools.count():
            index = self._current
            sent_at = now()
            try:
                status, response = self._send(self._endpoints[index], method, path, body, timeout)
            except (OSError, http.client.HTTPException, ValueError) as error:
                status, response = None, {"detail": f"{self._endpoints[index].geturl()}: {error}"}
            if status == 200:
                return response, sent_at
            code, detail = response.get("code", "unreachable"), response.get("detail", f"status {status}")
            if status is not None and 400 <= status < 500:
                raise (LockBusy if status == 423 else HoldfastError)(code, detail)
            if now() >= until:
                raise HoldfastError(code, detail)
            # 202 means "still queued": poll the same node again at once.
            if status != 202:
                self._current = (index + 1) % len(self._endpoints)
                time.sleep(random.uniform(0, min(1.0, 0.05 * 2 ** min(attempt, 5))))

    def _send(self, url, method, path, body, timeout):
        if url.scheme == "https":
            connection = http.client.HTTPSConnection(url.netloc, timeout=timeout, context=self._tls)
        else:
            connection = http.client.HTTPConnection(url.netloc, timeout=timeout)
        with contextlib.closing(connection):
            if body is None:
                connection.request(method, path, headers=self._headers)
            else:
                headers = {**self._headers, "Content-Type": "application/json"}
                connection.request(method, path, json.dumps(body()).encode(), headers)
            response = connection.getresponse()
            return response.status, json.load(response)


class Lock:
    """A held lock. Send `token` with every write to the protected resource."""

    def __init__(self, client, path, token, ttl, deadline):
        self.token = token
        self._client = client
        self._path = path
        self._ttl = ttl
        self._deadline = deadline
        self._margin = min(1.0, ttl / 20)
        self._stopped = threading.Event()
        self._reason = None

    def remaining(self):
        """Returns how much longer the lock is certainly held, minus a safety margin. Once it is 0, it stays 0."""
        # Read the clock here. The renewal thread cannot report a loss while other code holds the GIL.
        left = self._deadline - self._margin - now()
        if left <= 0:
            self._stop("the lease was not renewed before its deadline")
        return 0.0 if self._stopped.is_set() else left

    def check(self):
        """Raises LockLost unless the lock is still held. Call it before each step of the work."""
        if self.remaining() == 0:
            raise LockLost(self._reason)

    def _stop(self, reason):
        self._reason = self._reason or reason
        self._stopped.set()

    def _renewal_in(self):
        """A renewal is due when two thirds of the TTL are left."""
        return self._deadline - self._ttl * 2 / 3 - now()

    def _renew(self, until):
        timeout = min(RESPONSE_TIMEOUT, self._ttl / 6)
        body = {"token": self.token}
        renewal, sent_at = self._client._call("POST", f"{self._path}/renew", lambda: body, until, timeout)
        self._deadline = max(self._deadline, sent_at + renewal["validForMs"] / 1000)

    def _keep_alive(self):
        # Wake up at least once a second, because timeouts do not count the time that the machine is suspended.
        while not self._stopped.wait(min(1.0, max(0.0, self._renewal_in()))):
            try:
                if self._renewal_in() <= 0 and self.remaining() > 0:
                    self._renew(until=self._deadline)
            except HoldfastError as error:
                self._stop(f"the renewal failed with {error}")
