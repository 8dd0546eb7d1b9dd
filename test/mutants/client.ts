// Mutants that make the Node client fail silently.
import { mutantsOf } from './mutant.ts'
import type { Mutant } from './mutant.ts'

const breaks = 'the reporting of failures'
const inMatrix = { breaks, tests: ['conformance/node'] }
const inFailures = { breaks, tests: ['client/locks/failures'] }
const keepsLocks = 'the liveness of a client that can reach a quorum'
const inStalls = { breaks: keepsLocks, tests: ['client/calls/stalls'] }
const inReplacedCluster = { breaks: 'S1', tests: ['client/replaced-cluster'] }
const inLatency = { breaks: keepsLocks, tests: ['testing/latency'] }

export const clientMutants: readonly Mutant[] = [
  ...mutantsOf('src/client/renewal/state-machine.ts', inLatency, {
    'the end of one session cancels the renewal of others': [
      'renewal.leases.some((other) => state.leases.has(other))',
      '!renewal.leases.includes(id)',
    ],
  }),
  ...mutantsOf('src/client/calls/call.ts', inLatency, {
    'a slow leader never gets the time to respond': ['!this.#hasTimedOut', 'true'],
  }),
  ...mutantsOf('src/client/calls/call.ts', inReplacedCluster, {
    'a release does not name its cluster': [
      'const cluster = this.#settings.cluster ??',
      "const cluster = attempt.path.endsWith('/release') ? null : this.#settings.cluster ??",
    ],
  }),
  ...mutantsOf('src/client/calls/node-monitor.ts', inLatency, {
    'one slow probe cancels a wait': ['const isHopeless = ', "const isHopeless = finding === 'silent' || "],
  }),
  ...mutantsOf('src/client/calls/mux-connection.ts', inStalls, {
    'a hedge uses the silent connection': ['overdueMs === undefined', 'true'],
    'one slow call replaces a working connection': ['successesBefore === this.#successes', 'true'],
  }),
  ...mutantsOf('src/client/calls/heartbeat.ts', inStalls, {
    'a waiter stays at a hung node': ['ticksUntilFailure + this.#extraTicks', 'Infinity'],
    'a waiter stays at an unready node': ['>= unreadyMax', '>= Infinity'],
  }),
  ...mutantsOf('src/client/calls/transport.ts', inStalls, {
    'a stalled node gets a connection for every call': ['>= stallMs', '>= 0'],
    'a slow connection is never used again': ['connection.resume()', 'false'],
    'a poll over plain HTTP stays long': ['request.asShortPoll?.()', 'undefined'],
  }),
  ...mutantsOf('src/client/calls/connections.ts', inStalls, {
    'a retry uses an idle connection to the hung node': ['pool.freeSockets', '{}'],
  }),
  ...mutantsOf(
    'src/base/dns-lookup.ts',
    { breaks: keepsLocks, tests: ['proxies/dns-name'] },
    {
      'a retry uses the same address of a DNS name': ['avoided().indexOf(address)', '0'],
    },
  ),
  ...mutantsOf('src/client/locks/lead.ts', inMatrix, {
    'a failed release repeats finished work': ["hasFinished ? 'finished' : 'failed'", "'failed'"],
    'lead resolves although its onError has failed': ['callbackErrors.length > 0', 'false'],
  }),
  ...mutantsOf('src/client/shared/report.ts', inMatrix, {
    'the rejection of a callback is unhandled': ["typeof Object(result).then === 'function'", 'false'],
  }),
  ...mutantsOf('src/client/locks/election.ts', inFailures, {
    'a leader whose onElected has rejected stays the leader': ['onRejected?.(error)', ''],
  }),
  ...mutantsOf('src/client/locks/campaign.ts', inMatrix, {
    'a denied campaign is not reported': ['error.code !== lastCode', 'false'],
  }),
  ...mutantsOf('src/client/locks/campaign.ts', inFailures, {
    'failing work is restarted without backoff': ['failures++', '0'],
  }),
  ...mutantsOf('src/client/locks/election.ts', inMatrix, {
    'a revoked leader hands over although nothing says that its work has stopped': ['elected !== undefined', 'true'],
  }),
  ...mutantsOf('src/client/locks/lead.ts', inFailures, {
    'a leader waits for its own lost session': ['await session?.closeLost(stop)', ''],
  }),
  ...mutantsOf('src/client/locks/with-lock.ts', inMatrix, {
    'work that outlives its lock is not reported': ["end.kind !== 'lost'", 'true'],
  }),
  ...mutantsOf('src/client/locks/lock.ts', inFailures, {
    'the completion of a run is given up after one call': ["this.outcome === 'done'", 'false'],
  }),
  ...mutantsOf('src/client/locks/acquire.ts', inFailures, {
    'a client executes a run again that it has completed': ['options.once !== undefined', 'false'],
  }),
  ...mutantsOf(
    'src/client/calls/acquisition.ts',
    { breaks: 'S4', tests: ['client/calls/acquisition'] },
    { 'the fields of a request change between its attempts': ['this.#gatedFieldsOmitted.includes(field) || ', ''] },
  ),
  ...mutantsOf(
    'src/client/renewal/hold-slots.ts',
    { breaks: 'the renewal of leases', tests: ['client/renewal/hold-slots'] },
    {
      'the release of one lock withdraws the renewal of another': ['return (id % 2 ** 30) + 1', 'return 1'],
      'only the first filled slot is ever announced': [
        'Atomics.exchange(this.#tickets, slotCount, 0)',
        'Atomics.load(this.#tickets, slotCount)',
      ],
      'a message overtakes the lock that it is about': ['[...this.collect(), message]', '[message]'],
      'a lock of a new cluster is lost with those of the old one': ["message.kind === 'moved'", 'false'],
      'a lock that is due for renewal waits in its slot': ['freshShare * ttlMs', '0'],
    },
  ),
  ...mutantsOf(
    'src/client/renewal/renewal-worker.ts',
    { breaks: 'the renewal of leases', tests: ['client/renewal/renewal-thread'] },
    {
      'announced slots wait for the next message': ['() => deliver(slots.collect()), delayMs', '() => {}, delayMs'],
      'a lock in its slot outlives its cluster': ['deliver(slots.collect());\n            callbacks', 'callbacks'],
    },
  ),
  ...mutantsOf(
    'src/client/shared/liveness.ts',
    { breaks: 'the renewal of leases', tests: ['client/shared/liveness'] },
    { 'a renewal thread that hangs is never replaced': ['progress === before', 'false'] },
  ),
]
