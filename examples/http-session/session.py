"""Keeps a Holdfast session over plain HTTP, and does some work under two of its locks.

This is a complete program to port to a language that has no client. It needs HTTP, JSON, one thread, one mutex and a
clock. The rule numbers refer to the five rules in docs/guides/http.md.

It reads the nodes' URLs from HOLDFAST_ENDPOINTS, and an optional access key from HOLDFAST_KEY.
"""

import http.client
import json
import os
import secrets
import signal
import socket
import sys
import threading
import time
import urllib.parse
from dataclasses import dataclass

# All durations are seconds.
SAFETY_MARGIN = 1.0
OPEN_TIMEOUT = 30.0
RESPONSE_TIMEOUT = 2.0
POLL = 2.0
RETRY_PAUSE = 0.1


def now() -> float:
    """Reads a monotonic clock that keeps counting while the machine is suspended (rule 1)."""
    return time.clock_gettime(time.CLOCK_BOOTTIME if sys.platform == "linux" else time.CLOCK_MONOTONIC)


class SessionLost(Exception):
    """The locks of the session may belong to other processes by now. Stop all work, and close the session."""


class Rejected(Exception):
    """The cluster has rejected a call, for example because the lock was not free in time."""


@dataclass
class Response:
    status: int
    body: dict
    # The time just before the attempt was sent. A lease counts from here, and not from the arrival of the response.
    sent_at: float
    cluster_id: str | None

    def deadline(self) -> float:
        return self.sent_at + self.body["validForMs"] / 1000 - SAFETY_MARGIN


@dataclass
class Grant:
    lock: str
    token: int
    sequence: int


class Cluster:
    """Sends calls to the nodes, and retries them (rule 4)."""

    def __init__(self, endpoints: list[str], key: str | None) -> None:
        self.endpoints = endpoints
        self.key = key
        # The index of the node that responded last.
        self.current = 0

    def call(
        self, method: str, path: str, body: dict | None, *, cluster_id: str | None, until: float, poll: float = 0
    ) -> Response | None:
        """Returns the first response that is not worth a retry, or None if there is none before the time `until`."""
        node = self.current
        while True:
            response = self.send(self.endpoints[node], method, path, body, cluster_id, RESPONSE_TIMEOUT + poll)
            if response is not None and response.status < 500 and response.status != 421:
                self.current = node
                return response
            node = (node + 1) % len(self.endpoints)
            if now() >= until:
                self.current = node
                return None
            time.sleep(RETRY_PAUSE)

    def send(
        self, endpoint: str, method: str, path: str, body: dict | None, cluster_id: str | None, timeout: float
    ) -> Response | None:
        """Makes one attempt. Returns None if it gets no response from a node."""
        headers = {}
        if body is not None:
            headers["Content-Type"] = "application/json"
        if self.key:
            headers["Authorization"] = f"Bearer {self.key}"
        if cluster_id:
            # In another cluster, the same session ID could belong to another process.
            headers["Holdfast-Cluster"] = cluster_id
        url = urllib.parse.urlsplit(endpoint)
        connect = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
        # Each attempt has its own connection, so that a long poll never delays a renewal.
        connection = connect(url.netloc, timeout=timeout)
        sent_at = now()
        try:
            content = None if body is None else json.dumps(body)
            connection.request(method, f"{url.path.rstrip('/')}/v1/{path}", content, headers)
            reply = connection.getresponse()
            parsed = json.loads(reply.read() or "{}")
        except (OSError, http.client.HTTPException, ValueError):
            return None
        finally:
            connection.close()
        if reply.status >= 400 and "code" not in parsed:
            # The error comes from a gateway.
            return None
        return Response(reply.status, parsed, sent_at, reply.getheader("Holdfast-Cluster"))


class Session:
    """One lease for many locks. A background thread renews it."""

    def __init__(self, cluster: Cluster, *, ttl: float, owner: str) -> None:
        self.cluster = cluster
        self.ttl = ttl
        self.owner = owner
        opened = self.open()
        self.id = opened.body["session"]
        self.cluster_id = opened.cluster_id
        # The mutex protects the deadline. A deadline that has passed never moves again, so a loss is final.
        self.mutex = threading.Lock()
        self.deadline = opened.deadline()
        # The thread ends with the process, so that the locks of a crashed program expire.
        threading.Thread(target=self.keep_alive, args=(opened.sent_at,), daemon=True).start()

    def open(self) -> Response:
        until = now() + OPEN_TIMEOUT
        while now() < until:
            body = {"ttlMs": round(self.ttl * 1000), "name": self.owner, "requestId": secrets.token_hex(16)}
            response = self.cluster.call("POST", "sessions", body, cluster_id=None, until=until)
            # A 410 means that the response to an earlier attempt was lost, and that session has ended.
            if response is None or response.status == 410:
                continue
            if response.status >= 400:
                raise Rejected(response.body["detail"])
            if now() < response.deadline():
                return response
        raise SessionLost("no node opened a session in time")

    def is_alive(self) -> bool:
        """Reads the clock, so the result is right even just after the process was paused (rule 1)."""
        with self.mutex:
            return now() < self.deadline

    def check(self) -> None:
        """Call this before each step of the work."""
        if not self.is_alive():
            raise SessionLost(f"session {self.id} is lost")

    def extend(self, deadline: float) -> None:
        with self.mutex:
            if now() < self.deadline:
                self.deadline = deadline

    def give_up(self) -> None:
        with self.mutex:
            self.deadline = 0.0

    def call(self, method: str, path: str, body: dict | None, *, poll: float = 0) -> Response:
        """Retries a call for as long as the session lives, and raises SessionLost afterwards."""
        while True:
            self.check()
            response = self.cluster.call(method, path, body, cluster_id=self.cluster_id, until=now(), poll=poll)
            if response is None:
                time.sleep(RETRY_PAUSE)
            elif response.body.get("code") in ("session_ended", "session_unknown"):
                self.give_up()
            else:
                return response

    def keep_alive(self, renewed_at: float) -> None:
        """Renews the session after each third of its TTL (rule 2). This also keeps all its locks and waits."""
        try:
            while True:
                time.sleep(max(RETRY_PAUSE, renewed_at + self.ttl / 3 - now()))
                response = self.call("POST", f"sessions/{self.id}/renew", {})
                if "lost" in response.body:
                    # Another client has taken one of the locks away (rule 3).
                    self.give_up()
                elif response.status == 200:
                    self.extend(response.deadline())
                    renewed_at = response.sent_at
        except SessionLost:
            # The work learns of it from its next check.
            return

    def acquire(self, lock: str, *, wait: float) -> Grant:
        """Waits for an exclusive lock. It is held until it is released or the session ends."""
        path = f"locks/{urllib.parse.quote(lock, safe='')}"
        until = now() + wait
        # All attempts have one ID, which keeps the request's place in the queue (rule 4).
        request_id = secrets.token_hex(16)
        while True:
            body = {
                "session": self.id,
                "requestId": request_id,
                "owner": self.owner,
                "waitMs": max(1, round((until - now()) * 1000)),
                "pollMs": round(POLL * 1000),
            }
            response = self.call("POST", f"{path}/acquire", body, poll=POLL)
            if response.body.get("code") == "already_released":
                request_id = secrets.token_hex(16)
            elif response.status >= 400:
                problem = response.body["detail"]
                break
            elif response.body["lock"] != lock:
                problem = f"the node received the name {response.body['lock']!r}, so a gateway has changed it"
                break
            elif response.status == 200:
                self.check()
                return Grant(lock, response.body["token"], response.body["sequence"])
            else:
                print(f"waiting for {lock} at position {response.body['position']}", flush=True)
        # An earlier attempt may still be queued or granted, and would last as long as the session.
        self.give_back("DELETE", f"{path}/requests/{request_id}?session={self.id}", None)
        raise Rejected(f"lock {lock!r} was not acquired: {problem}")

    def release(self, grant: Grant) -> None:
        """Call this only after the work under the lock has stopped (rule 3)."""
        path = f"locks/{urllib.parse.quote(grant.lock, safe='')}/release"
        self.give_back("POST", path, {"session": self.id, "token": grant.token})

    def give_back(self, method: str, path: str, body: dict | None) -> None:
        """Ends a request. If that fails, only the end of the session frees the lock, so the renewals must stop."""
        response = self.call(method, path, body)
        if response.status != 200:
            self.give_up()
            raise SessionLost(response.body["detail"])

    def close(self) -> None:
        """Releases all locks, so call it only after all work has stopped. If it fails, the session expires."""
        self.give_up()
        until = now() + RESPONSE_TIMEOUT
        self.cluster.call("DELETE", f"sessions/{self.id}", None, cluster_id=self.cluster_id, until=until)


def work(session: Session, *, steps: int) -> None:
    # Other processes can list this lock to see that this one is alive.
    session.acquire(f"workers/{session.owner}", wait=0)

    grant = session.acquire("report", wait=60)
    print(f"acquired report with sequence number {grant.sequence}", flush=True)
    for step in range(1, steps + 1):
        session.check()
        # The process can be paused right here, so send the token with each read and write (rule 5).
        print(f"step {step} with fencing token {grant.token}", flush=True)
        time.sleep(0.2)
    session.release(grant)
    print("released report", flush=True)


def main() -> None:
    # A signal then unwinds the work, and the session is closed afterwards.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit(1))
    cluster = Cluster(os.environ["HOLDFAST_ENDPOINTS"].split(","), os.environ.get("HOLDFAST_KEY"))
    session = Session(cluster, ttl=30, owner=f"{socket.gethostname()}:{os.getpid()}")
    try:
        work(session, steps=3)
    finally:
        session.close()


if __name__ == "__main__":
    main()
