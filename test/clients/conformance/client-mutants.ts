// Deliberate defects in the Python client and in examples/python, each with the conformance cell that must find it.
import type { Edit } from '../../support/edits.ts'
import type { events } from './events.ts'
import type { faults } from './faults.ts'
import type { partitionCells } from './partition-cells.ts'
import type { scheduleCells } from './schedule-cells.ts'

export interface ClientMutant {
  readonly name: string
  readonly fault:
    | keyof typeof faults
    | keyof typeof events
    | `partitions: ${keyof typeof partitionCells}`
    | `schedule: ${keyof typeof scheduleCells}`
  /** The files of the edits are relative to the source of this client. */
  readonly client: 'blocking' | 'example'
  readonly edits: readonly Edit[]
}

const mutant = (
  name: string,
  fault: ClientMutant['fault'],
  ...edits: [file: string, find: string, put: string][]
): ClientMutant => ({
  name,
  fault,
  client: 'blocking',
  edits: edits.map(([file, find, put]) => ({ file: `holdfast/${file}`, find, put })),
})

const ofExample = (
  name: string,
  fault: ClientMutant['fault'],
  ...edits: [find: string, put: string][]
): ClientMutant => ({
  name,
  fault,
  client: 'example',
  edits: edits.map(([find, put]) => ({ file: 'holdfast.py', find, put })),
})

const protocol = '_leases/protocol.py'
const transport = '_calls/transport.py'
const call = '_calls/call.py'
const pool = '_connections/pool.py'
const routing = '_calls/routing.py'
const clock = '_base/clock.py'
const partitions = '_recipes/partitions.py'
const schedule = '_recipes/schedule.py'
const clockBody = '    if sys.platform == "linux":'

const waitForLoss = '        until = math.inf if timeout is None else now() + timeout\n'
/** Only the adapter waits without a timeout. */
const onWaitForLoss = (python: string): [string, string] => [
  waitForLoss,
  `        if timeout is None:\n            ${python}\n${waitForLoss}`,
]
const isRejection = 'elif status is not None and 400 <= status < 500:'

export const clientMutants: readonly ClientMutant[] = [
  mutant('counts a deadline from the arrival of the response', 'late response before an outage', [
    call,
    'body, attempt.sent_at,',
    'body, now(),',
  ]),
  mutant(
    'counts the wait in the queue as validity',
    'grant after a long wait',
    [protocol, '_POLL = 3.0', '_POLL = 50.0'],
    [protocol, '_FIRST_POLL = 0.2', '_FIRST_POLL = 50.0'],
    [call, 'body, attempt.sent_at,', 'body, now(),'],
    // The early renewal that the monitor advises would correct the deadline.
    ['_leases/renewal.py', 'min(self._renew_at, self._interest.renew_at)', 'self._renew_at'],
  ),
  mutant('uses the wall clock', 'wall clock jumps', [clock, clockBody, `    return time.time()\n${clockBody}`]),
  mutant('counts ticks instead of reading a clock', 'paused client', [
    clock,
    clockBody,
    `    ticks = vars(now).setdefault("ticks", set())\n    ticks.add(int(time.monotonic()))\n    return len(ticks)\n${clockBody}`,
  ]),
  mutant(
    'gives each retry a new request ID',
    'lost grant',
    [protocol, '| {"requestId": self._id,', '| {"requestId": secrets.token_hex(16),'],
    [protocol, 'body, {"requestId": self._id}', 'body, {}'],
  ),
  mutant('does not confirm the grant of a run', 'grant that never arrives', [
    '_settings/options.py',
    'confirm=True',
    'confirm=None',
  ]),
  mutant('takes its own retried release for a loss', 'lost response to a release', [
    protocol,
    ' and request.sent == 1',
    '',
  ]),
  mutant('repeats work whose release failed', 'outage during release', [protocol, 'or not has_run_out', 'or True']),
  mutant('has no response timeout', 'one of two nodes is silent', [
    call,
    'due = now() + attempt.poll + patience',
    'due = now() + 3600',
  ]),
  mutant(
    'does not fail over',
    'one of two nodes is down',
    [routing, 'if self.current is failed:', 'if False:'],
    [transport, 'if failures or current.has_reserve:', 'if True:'],
  ),
  mutant('discards an overdue response', 'slow cluster', [call, 'self.close(keep=1)', 'self.close()']),
  mutant(
    'opens a storm of connections',
    'slow cluster',
    [transport, '_RESPONSE_TIMEOUT + min(rounds, 3)', '0.1'],
    [transport, 'longest=0.4', 'longest=0.025'],
  ),
  mutant(
    'retries on pooled connections',
    'hung node behind a balancer, while holding',
    [call, 'now() - patience if is_hedge else -math.inf', '-math.inf'],
    [call, 'attempt.pool.set_aside(attempt.connection, reserved=reserved)', 'SetAside()'],
  ),
  mutant(
    'trusts a silent long poll',
    'hung node behind a balancer, while waiting',
    [protocol, '_POLL = 3.0', '_POLL = 50.0'],
    [protocol, '_FIRST_POLL = 0.2', '_FIRST_POLL = 50.0'],
  ),
  mutant('lets waiters take the connection for renewals', 'new connections fail while old ones work', [
    call,
    'take_idle(reserved=self._is_urgent,',
    'take_idle(reserved=True,',
  ]),
  mutant(
    'closes working connections when a new one fails, and gives renewals no other',
    'own waiters behind a connection limit',
    [pool, 'if reserved:', 'if True:'],
    [pool, 'if self._urgent_dialer.offer(', 'if not connection.was_idle and self._urgent_dialer.offer('],
    [pool, 'if not self._urgent_dialer.offer(connection):', 'if True:'],
    [pool, 'return self._idle.take(', 'return None if reserved else self._idle.take('],
  ),
  mutant('ignores Retry-After', 'own waiters behind a rate limit', [call, 'in (429, 503)', 'in ()']),
  mutant('ends a campaign after a denial', 'key that arrives late', [
    '_recipes/supervisor.py',
    'self._retry_denied = retry_denied',
    'self._retry_denied = False',
  ]),
  mutant('leaves a lost lock to expire', 'release of a lost lock', [protocol, 'self._release_lost()', 'pass']),
  mutant('has no cluster check', 'one of two nodes belongs to another cluster', [
    routing,
    'self._check_cluster(endpoint, cluster)',
    'pass',
  ]),
  mutant('keeps its locks in a new cluster', 'replaced cluster', [
    protocol,
    'self._claim.cluster = response.cluster',
    'pass',
  ]),
  mutant('releases the lock of running work when it closes', 'closed', [
    '_leases/claim.py',
    'if not self.is_taken:',
    'if True:',
  ]),
  mutant('publishes the value of a leader under another name', 'value of a leader', [
    '_settings/options.py',
    '| {"value": value}',
    '| {"leader": value}',
  ]),
  ofExample(
    'stops the work at the deadline only if it asks',
    'outage longer than the TTL',
    onWaitForLoss('return self._lock._stopped.wait()'),
    ['renewal = self._call("renew", self._deadline - self._margin)', 'renewal = self._call("renew", math.inf)'],
  ),
  ofExample(
    'stops the work ten seconds late',
    'late response before an outage',
    onWaitForLoss('return self.wait(3600) and not time.sleep(10)'),
  ),
  ofExample('has no safety margin', 'safety margin', ['min(1.0, max(0.05, ttl / 20))', '0.0']),
  ofExample(
    'lets a late renewal revive the lock',
    'renewal that arrives after the deadline',
    ['renewal = self._call("renew", self._deadline - self._margin)', 'renewal = self._call("renew", math.inf)'],
    ['                self.check()\n', '                self._stopped.clear()\n'],
  ),
  ofExample('renews whenever less than two thirds of the TTL are left', 'renewals under a maximum hold time', [
    'response.sent_at + response.body["renewInMs"] / 1000',
    'max(self._deadline - self._ttl * 2 / 3, now() + 0.05)',
  ]),
  ofExample(
    'starts the work without looking at the age of its grant',
    'grant that expires while the client is paused',
    ['if now() >= lock._renew_at:', 'if False:'],
    ['            lock.check()\n            return lock', '            return lock'],
  ),
  ofExample('rejects a field that it does not expect', 'node of a later release', [
    'def _extend(self, response):',
    'def _extend(self, response):\n        assert not any(isinstance(value, list) for value in response.body.values())',
  ]),
  ofExample('closes a late attempt', 'slow cluster', ['poll + LATE_RESPONSE_TIMEOUT', 'poll + timeout']),
  ofExample(
    'triples its timeout',
    'several silent attempts in a row',
    ['get(timeout=poll + timeout)', 'get(timeout=poll + timeout * 3 ** (attempts - 1))'],
    ['poll + LATE_RESPONSE_TIMEOUT', '3600'],
  ),
  ofExample('never retries a 5xx', '503 responses', [isRejection, 'elif status is not None and status >= 400:']),
  ofExample("takes a gateway's 4xx for a rejection", "a gateway's own errors", [
    'if not (is_problem or (isinstance(response, dict) and status in (200, 202))):',
    'if False:',
  ]),
  ofExample('retries without a backoff', 'renewals without a leader', [
    'time.sleep(backoff(failures))',
    'time.sleep(0.02)',
  ]),
  ofExample('gives up its lock when a renewal is denied', 'renewals with a rejected key', [
    'self._renew_at = now() + backoff(failures)',
    'self._stop(LockLost("denied"))',
  ]),
  ofExample(
    'cancels a request only if its last attempt had no response',
    'rejected retry of an acquire that took effect',
    [
      '        except BaseException:\n',
      '        except BaseException as error:\n            if getattr(error, "code", "unreachable") != "unreachable":\n                raise\n',
    ],
  ),
  ofExample('ignores that its first release was a repeated one', 'lock released by another caller', [
    'response.attempts == 1',
    'False',
  ]),
  // A client with only 32 bits would fail every cell, because the tokens of a new cluster have 51.
  ofExample('truncates tokens to 52 bits', 'tokens above 32 bits', [
    'grant.body["token"]',
    'grant.body["token"] % 2**52',
  ]),
  ofExample('ignores the cluster of a response', 'replaced cluster', [
    ' or (cluster and responder and responder != cluster)',
    '',
  ]),
  ofExample('gives up its lock when one node belongs to another cluster', 'one of two nodes moves to another cluster', [
    'raise ValueError(f"it belongs to',
    'raise LockLost(f"it belongs to',
  ]),
  ofExample('does not name the cluster of its grant', 'release in a replaced cluster', [
    '{"Holdfast-Cluster": cluster}',
    '{}',
  ]),
  ofExample('makes request IDs from the name of the lock and a counter', 'two processes', [
    'secrets.token_hex(16)',
    'f"{sum(path.encode()):016}-{next(vars(Client._acquire).setdefault(path, itertools.count()))}"',
  ]),
  ofExample('has one request ID for each process and lock', 'two callers of one client', [
    'secrets.token_hex(16)',
    'vars(Client._acquire).setdefault(path, secrets.token_hex(16))',
  ]),
  ofExample('sends no owner', 'default owner', ['self._owner or f"{socket.gethostname()}:{os.getpid()}"', 'None']),
  ofExample('does not encode a percent sign', 'reserved characters in a name', [
    'quote(name, safe="")',
    'quote(name, safe="%")',
  ]),
  mutant('releases a partition whose work is still stopping', 'partitions: handover', [
    partitions,
    '{each.token for each in working}',
    '{each.token for each in working if not each.is_moving}',
  ]),
  mutant('starts a partition beside its hung work', 'partitions: work hangs', [
    partitions,
    'entry["partition"] not in busy',
    'True',
  ]),
  mutant('keeps a partition that a response omits', 'partitions: work hangs', [
    partitions,
    'claim.expire(LockLost("the cluster has ended its grant"))',
    'pass',
  ]),
  mutant("gives a partition its session's deadline", 'partitions: maximum hold time', [
    partitions,
    'response.sent_at + entry["validForMs"] / 1000)\n            is_capped',
    'response.sent_at + response.body["validForMs"] / 1000)\n            is_capped',
  ]),
  mutant('closes a lost session before its work has returned', 'partitions: release of a lost session', [
    partitions,
    'args=(session, working)',
    'args=(session, [])',
  ]),
  mutant('sends heartbeats like any other call', 'partitions: new connections fail beside own waiters', [
    partitions,
    'lane="renew",',
    '',
  ]),
  mutant('forgets a failure that took long', 'partitions: work keeps failing slowly', [
    partitions,
    'lasted > self._healthy_after',
    'lasted > 32 * self._retry_delay',
  ]),
  mutant('starts a run whose wait is over', 'schedule: grant of a superseded run', [
    schedule,
    'now() > self.start_by',
    'False',
  ]),
  mutant('waits for work that has lost its lock', 'schedule: work hangs', [
    schedule,
    ' and self._current.detect_loss() is None',
    '',
  ]),
]
