"""Chooses the endpoint for each attempt, follows the leader and the membership, and detects the wrong cluster.

Responses list the members, so that a client outlives the nodes that it was configured with. It uses that list only
after it has reached a member directly: behind a proxy, the members' addresses may lead nowhere.
"""

import functools
import math
import os
import random
import threading
from collections.abc import Iterable

from .._base.clock import now
from .._base.thread_cache import ThreadCache
from .._connections.pool import Pool
from .._settings.credential_reader import CredentialReader
from .._settings.endpoints import Endpoint, parse_endpoints

_MEMBERS_MAX = 16
_REFRESH_INTERVAL = 20.0
# An address that may lead nowhere can cost a whole timeout, so the client does not try two of them in a row, and
# skips one for this long after it has failed.
_SKIP_DOUBTFUL = 5.0
# The other nodes may reach a leader that this client cannot, so the client does not follow it for this long after a
# failure. Each return to such a leader can cost a timeout.
_SKIP_FAILED_LEADER = 300.0


class Router:
    def __init__(
        self,
        endpoints: list[Endpoint],
        credentials: CredentialReader,
        threads: ThreadCache,
        *,
        follow_members: bool,
        follow_leader: bool,
    ) -> None:
        self._configured = endpoints
        self._credentials = credentials
        self._threads = threads
        # A path prefix shows that the client is behind a gateway, which it must not leave for an advertised address.
        is_direct = not any(each.prefix for each in endpoints)
        self._follow_members = follow_members and is_direct
        self._follow_leader = follow_leader and is_direct
        # A learned address gets the key only after its certificate has been checked.
        self._needs_tls = credentials.has_headers or all(each.scheme == "https" for each in endpoints)
        self._mutex = threading.RLock()
        # The cluster that each configured endpoint last reported.
        self._clusters: dict[Endpoint, str] = {}
        self._members_header: str | None = None
        self._members: list[Endpoint] = []
        # Former members, and learned members that have never responded.
        self._doubtful: set[Endpoint] = set()
        self._refresh_at = math.inf
        self._last_response: tuple[Endpoint, str | None, str | None] | None = None
        self.pools = {endpoint: Pool(endpoint, credentials, threads) for endpoint in endpoints}
        # All calls use this pool until it fails, or until a response names another leader.
        self.current = self.pools[random.choice(endpoints)]
        # The ID of the cluster that the client uses, once a node has responded.
        self.cluster: str | None = None
        # The address of the leader as a node has last named it, whether or not the client can use it.
        self.leader_url: str | None = None
        # The process that may use the connections.
        self.pid = os.getpid()

    def close(self) -> None:
        for pool in self.pools.values():
            pool.close()

    def fail_over(self, failed: Pool) -> None:
        """Moves to the endpoint that has gone longest without a failure."""
        with self._mutex:
            failed.failed_at = now()
            # Concurrent calls fail together, and must not skip the next node.
            if self.current is failed:
                self.current = self._successor(failed, self.pools.values())

    def alternatives_to(self, pool: Pool) -> list[Pool]:
        """Returns the other endpoints that have not asked for a pause."""
        moment = now()
        return [other for other in self.pools.values() if other is not pool and other.resume_at <= moment]

    def hedge_target(self, late: Pool) -> Pool:
        """Returns where the client would go if `late` failed. Other calls stay where they are."""
        with self._mutex:
            alternatives = self.alternatives_to(late)
            return self.current if self.current in alternatives else self._successor(late, alternatives or [late])

    def record_leader(self, url: str) -> None:
        """Moves to the leader, which saves a hop in each call, unless its address may lead nowhere."""
        self.leader_url = url
        leader = _parse_advertised(url)
        if not self._follow_leader or leader is None or leader == self.current.endpoint:
            return
        if self._may_follow(leader):
            with self._mutex:
                if self._may_follow(leader):
                    self.current = self.pools[leader]

    def pool_at(self, url: str | None) -> Pool | None:
        """Returns the pool for an address that a node has named, if it is one of the client's endpoints."""
        endpoint = None if url is None else _parse_advertised(url)
        return None if endpoint is None else self.pools.get(endpoint)

    def is_doubtful(self, endpoint: Endpoint) -> bool:
        return endpoint in self._doubtful

    def is_refresh_due(self) -> bool:
        return now() >= self._refresh_at

    def claim_refresh(self) -> bool:
        """Returns True to one caller when the member list is old. That caller should make a call, of any kind."""
        # Every held lock asks whenever its thread wakes up. Renewals must not queue for the mutex behind all those.
        if now() < self._refresh_at:
            return False
        with self._mutex:
            if now() < self._refresh_at:
                return False
            self._refresh_at = now() + _REFRESH_INTERVAL
            return True

    def has_left(self, cluster: str | None) -> bool:
        """Whether the client has switched from this cluster to another, which ends all its grants."""
        return cluster is not None and self.cluster not in (None, cluster)

    def record_response(
        self, endpoint: Endpoint, *, cluster: str | None, members: str | None, may_switch: bool = True
    ) -> None:
        """Learns from the headers of a response. Raises ValueError if the response must not be used.

        Without `may_switch`, a response from another cluster does not count toward a switch to that cluster.
        """
        # Most responses repeat the previous one, and a burst of them must not queue for the mutex.
        if (endpoint, cluster, members) != self._last_response:
            with self._mutex:
                self._last_response = None
                if not may_switch and cluster is not None and self.cluster not in (None, cluster):
                    raise self._foreign_error(cluster)
                self._check_cluster(endpoint, cluster)
                if self._follow_members and cluster and members:
                    self._learn_members(endpoint, members)
                if endpoint in self._members:
                    self._doubtful.discard(endpoint)
                self._last_response = (endpoint, cluster, members)
        self._refresh_at = now() + _REFRESH_INTERVAL if self._members else math.inf

    def _successor(self, failed: Pool, candidates: Iterable[Pool]) -> Pool:
        """Of equally good candidates, it returns the next one in the order of the endpoints."""
        positions = {pool: position for position, pool in enumerate(self.pools.values())}
        first = positions.get(failed, 0) + 1

        def rank(pool: Pool) -> tuple[bool, float, bool, int]:
            is_doubtful = pool.endpoint in self._doubtful
            must_wait = failed.endpoint in self._doubtful or now() - pool.failed_at < _SKIP_DOUBTFUL
            distance = (positions.get(pool, 0) - first) % len(positions)
            return is_doubtful and must_wait, pool.failed_at, is_doubtful, distance

        return min(candidates, key=rank)

    def _may_follow(self, leader: Endpoint) -> bool:
        pool = self.pools.get(leader)
        return pool is not None and leader not in self._doubtful and now() - pool.failed_at > _SKIP_FAILED_LEADER

    def _check_cluster(self, endpoint: Endpoint, cluster: str | None) -> None:
        """Rejects a node of another cluster, whose locks would protect nothing."""
        if endpoint in self._configured:
            # Some proxies strip the header.
            if cluster is None:
                return
            self._clusters[endpoint] = cluster
            # A restore creates a new cluster at the same addresses, and the client must follow it.
            has_majority = list(self._clusters.values()).count(cluster) > len(self._configured) / 2
            if cluster != self.cluster and (self.cluster is None or has_majority):
                self.cluster = cluster
                self._set_members([])
                self._doubtful.clear()
        if cluster != self.cluster:
            raise self._foreign_error(cluster)

    def _foreign_error(self, cluster: str | None) -> ValueError:
        return ValueError(f"it belongs to cluster {cluster}, not to {self.cluster}")

    def _learn_members(self, responder: Endpoint, header: str) -> None:
        if self._members and header == self._members_header:
            return
        listed = self._parse_members(header)
        has_reached_member = bool(self._members) or responder in listed
        if has_reached_member:
            self._members_header = header
            self._set_members(listed)

    def _parse_members(self, header: str) -> list[Endpoint]:
        members = filter(None, map(_parse_advertised, header.split(",")[:_MEMBERS_MAX]))
        return [member for member in members if member.scheme == "https" or not self._needs_tls]

    def _set_members(self, members: list[Endpoint]) -> None:
        removed = set(self._members) - set(members)
        untried = set(members) - set(self.pools)
        self._members = members
        self.pools = {
            each: self.pools.get(each) or Pool(each, self._credentials, self._threads)
            for each in self._configured + members
        }
        self._doubtful = (self._doubtful | removed | untried).intersection(self.pools)
        if self.current.endpoint not in self.pools:
            self.current = self.pools[random.choice(members or self._configured)]


@functools.lru_cache(maxsize=64)
def _parse_advertised(url: str) -> Endpoint | None:
    """Parses an address that every response repeats. Returns None if the client cannot use it."""
    try:
        endpoint = parse_endpoints(url)[0]
    except ValueError:
        return None
    return None if endpoint.prefix else endpoint
