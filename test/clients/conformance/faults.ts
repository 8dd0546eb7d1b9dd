// Faults of the network, the process and the clock, the responses of nodes and gateways, and contention. They test the
// protocol that all recipes share, so most of them run with only one recipe. client-mutants.ts has the defects that each
// of them finds.
import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tokenIn } from '../../support/processes/http-client.ts'
import type { Adapter } from './adapter-process.ts'
import { ttlMs } from './cell.ts'
import type { Cell } from './cell.ts'
import { problem } from './gateway.ts'
import type { Gateway, Reply } from './gateway.ts'
import type { Link } from './link.ts'
import type { Feature, Recipe, Report } from './protocol.ts'

export interface Fault {
  /** The recipes to run. The default is the adapter's first. */
  readonly recipes?: readonly Recipe[]
  /** With `endpoints`, the client has two. */
  readonly needs?: readonly Feature[]
  /** The fault affects a whole process, so the cell gets an adapter of its own. */
  readonly isolated?: true
  readonly play: (cell: Cell, startAdapter: () => Promise<Adapter>) => Promise<void>
}

/** Every response that grants or renews a lease has this field, and only a grant has the second. */
const lease = '"validForMs"'
const grant = '"token"'
/** Too short for a client that needs ten seconds to give up a connection. */
const shortTtlMs = 14_000
const waiters = 200
const hourMs = 3_600_000
/** A quarter of the safety margin of one second. The rest allows for a late timer. */
export const leastMarginMs = 250

const deadlines = {
  'safety margin': {
    async play(cell) {
      await cell.hold()
      // The outage follows a renewal. A client's first call can be slow to arrive, which would pass for a margin.
      cell.link.before('response', lease, () => queueMicrotask(() => (cell.link.state = 'silent')))
      await cell.heldFor(ttlMs / 2)
      await cell.until('the lock is renewed', () => cell.link.hasTriggered)
      await cell.expectLoss({ before: cell.link.gateway.deadline - leastMarginMs })
    },
  },

  'late response before an outage': {
    async play(cell) {
      await cell.hold()
      cell.link.before('response', lease, () => {
        cell.link.responseDelayMs = ttlMs / 3
        queueMicrotask(() => (cell.link.state = 'silent'))
      })
      await cell.expectLoss()
    },
  },

  'renewal that arrives after the deadline': {
    async play(cell) {
      await cell.hold()
      const resume = cell.link.holdResponses()
      await cell.expectLoss({ before: cell.link.gateway.deadline })
      resume()
      await cell.heldForAnother(1000)
      await cell.expectNotHeld()
    },
  },

  'renewals under a maximum hold time': {
    async play(cell) {
      await cell.hold({ maxHoldMs: ttlMs })
      await cell.expectLoss({ endedBy: 'max_hold' })
      const { length } = cell.link.gateway.callsTo('renew')
      assert(length <= 10, `the client sent ${length} renewals that could not extend the lock`)
    },
  },

  'paused client': {
    isolated: true,
    async play(cell) {
      await cell.hold()
      cell.adapter.signal('SIGSTOP')
      await cell.rival
      cell.link.state = 'silent'
      // The question is waiting when the client wakes up, so it can overtake the client's timers.
      cell.channel.send({ command: 'check' })
      cell.adapter.signal('SIGCONT')
      const first = await cell.channel.next()
      assert.notDeepEqual(first, { report: 'checked', held: true }, 'the client must no longer rely on the lock')
      const reports = [first, await cell.channel.next()].toSorted((a, b) => a.report.localeCompare(b.report))
      assert.deepEqual(reports, [
        { report: 'checked', held: false },
        { report: 'stopped', code: 'lock_lost', endedBy: null },
      ])
    },
  },

  'grant that expires while the client is paused': {
    isolated: true,
    async play(cell) {
      const release = await queueBehindHolder(cell, 5000)
      cell.link.before('response', grant, () => {
        cell.adapter.signal('SIGSTOP')
        // A process with several threads does not stop at once, and could still use the grant while it is valid.
        cell.link.responseDelayMs = 2000
      })
      await release()
      await cell.rival
      cell.link.responseDelayMs = 0
      cell.adapter.signal('SIGCONT')
      let report: Report | undefined
      cell.channel.next().then((first) => (report = first), String)
      await cell.until('the client fails or waits again', ({ queueLength }) => report !== undefined || queueLength > 0)
      assert.notEqual(report?.report, 'started', 'the work must not start while the rival holds the lock')
    },
  },

  'wall clock jumps': {
    needs: ['shiftClock'],
    isolated: true,
    async play(cell) {
      await cell.hold()
      cell.channel.send({ command: 'shiftClock', byMs: hourMs })
      cell.channel.send({ command: 'check' })
      await cell.expect({ report: 'checked', held: true })
      cell.link.state = 'silent'
      cell.channel.send({ command: 'shiftClock', byMs: -2 * hourMs })
      await cell.expectLoss()
    },
  },
} satisfies Record<string, Fault>

const network = {
  'slow cluster': {
    async play(cell) {
      await cell.hold()
      // The delay begins after a renewal, so that it does not add to the time in which a client starts its threads.
      await cell.heldFor(ttlMs / 4)
      await cell.until('the lock is renewed', () =>
        cell.link.gateway.callsTo('renew').some((call) => 'response' in call),
      )
      const before = cell.link.connections
      cell.link.closeConnections()
      cell.link.responseDelayMs = ttlMs / 4
      await cell.heldForAnother(ttlMs + 1000)
      cell.link.responseDelayMs = 0
      const opened = cell.link.connections - before
      assert(opened <= 20, `the client opened ${opened} connections for about three renewals`)
      await cell.keepFor(ttlMs)
    },
  },

  'lost grant': {
    recipes: ['acquire', 'withLock', 'once', 'lead'],
    async play(cell) {
      const release = await queueBehindHolder(cell)
      cell.link.before('response', grant, () => cell.link.closeConnections())
      await expectNextGrant(cell, release)
      assert(cell.link.hasTriggered)
      await cell.succeed()
    },
  },

  'grant that never arrives': {
    recipes: ['once'],
    async play(cell) {
      cell.link.before('response', grant, () => (cell.link.state = 'silent'))
      cell.start()
      await cell.until('the lock is granted', () => cell.link.hasTriggered)
      await cell.queueRival()
      await cell.rival
      await cell.assertRun({ isDone: false, failures: 0 })
    },
  },

  'lost response to a release': {
    recipes: ['acquire', 'withLock', 'once'],
    async play(cell) {
      await cell.hold()
      cell.link.before('response', '{', () => cell.link.closeConnections())
      await cell.succeed()
      await cell.assertFate('released')
    },
  },

  'outage during release': {
    recipes: ['lead'],
    async play(cell) {
      await cell.hold({ ttlMs: 10_000 })
      cell.link.state = 'cut'
      cell.channel.send({ command: 'return' })
      await cell.operate('release', { token: await cell.rival })
      cell.link.state = 'up'
      let next = await cell.channel.next()
      if (next.report === 'error') next = await cell.channel.next()
      assert.equal(next.report, 'settled', 'finished work is not repeated')
    },
  },

  'grant after a long wait': {
    recipes: ['acquire', 'withLock', 'lead'],
    async play(cell) {
      const release = await queueBehindHolder(cell, shortTtlMs)
      await cell.until('the wait exceeds the TTL', ({ queue }) => (queue[0]?.waitedMs ?? 0) > shortTtlMs)
      await expectNextGrant(cell, release)
      await cell.keepFor(shortTtlMs + 1000)
    },
  },

  'one of two nodes is down': { needs: ['endpoints'], play: (cell) => failOver(cell, (link) => (link.state = 'cut')) },

  'one of two nodes is silent': {
    needs: ['endpoints'],
    play: (cell) => failOver(cell, (link) => (link.state = 'silent')),
  },

  'hung node behind a balancer, while holding': {
    async play(cell) {
      await fillPool(cell)
      await cell.hold({ ttlMs: shortTtlMs })
      cell.link.before('request', '/renew', () => cell.link.hangConnections())
      await cell.keepFor(shortTtlMs + 1000)
    },
  },

  'hung node behind a balancer, while waiting': {
    recipes: ['acquire', 'withLock', 'lead'],
    async play(cell) {
      const release = await queueBehindHolder(cell)
      cell.link.hangConnections()
      await expectNextGrant(cell, release)
      await cell.succeed()
    },
  },
} satisfies Record<string, Fault>

/** A client gives up a lock only if it could not have renewed it. Its own other calls never stand in the way. */
const persistence = {
  'several silent attempts in a row': {
    async play(cell) {
      await cell.hold()
      let silenced = 0
      const silence = (): void => {
        cell.link.hangConnections()
        if (++silenced < 3) cell.link.before('request', '/renew', silence)
      }
      cell.link.before('request', '/renew', silence)
      await cell.keepFor(ttlMs + 1000)
      assert.equal(silenced, 3)
    },
  },

  'new connections fail while old ones work': {
    needs: ['limits'],
    isolated: true,
    play: (cell) => holdBesideWaiters(cell, 10, () => cell.link.stopListening()),
  },

  'own waiters behind a connection limit': {
    needs: ['limits'],
    isolated: true,
    play: (cell) => holdBesideWaiters(cell, waiters, () => (cell.link.connectionsMax = 30)),
  },

  'own waiters behind a rate limit': {
    needs: ['limits'],
    isolated: true,
    async play(cell) {
      let rejected = 0
      let limitedAt = 0
      await holdBesideWaiters(cell, waiters, () => {
        cell.link.gateway.intercept = rateLimit(() => rejected++)
        limitedAt = performance.now()
      })
      // Callers that each obey Retry-After by themselves still get nearly one rejection a second.
      const rate = Math.round(rejected / ((performance.now() - limitedAt) / 1000))
      assert(rate <= waiters / 2, `${rate} requests a second were rejected, so the whole client must back off`)
    },
  },

  'key that arrives late': {
    recipes: ['lead'],
    needs: ['keyFile'],
    async play(cell) {
      const { directory, keys } = cell.testbed
      const keyFile = join(mkdtempSync(join(directory, 'key-')), 'key')
      writeFileSync(keyFile, keys.denied)
      cell.start({ keyFile })
      await cell.expect({ report: 'error', code: 'forbidden' })
      writeFileSync(`${keyFile}.new`, keys.allowed)
      renameSync(`${keyFile}.new`, keyFile)
      let report = await cell.channel.next()
      while (report.report === 'error') report = await cell.channel.next()
      assert.equal(report.report, 'started', 'the candidate leads once its key file has a valid key')
      await cell.succeed()
    },
  },

  'release of a lost lock': {
    recipes: ['acquire', 'withLock', 'once', 'lead'],
    async play(cell) {
      const { gateway } = cell.link
      // Leases do not run during an outage. A single node cannot have one, so the client is told of a shorter lease.
      const shortened: Readonly<Record<string, number>> = { validForMs: 8000, renewInMs: 2500 }
      gateway.editResponse = (key, value) => shortened[key] ?? value
      await cell.hold({ ttlMs: 60_000 })
      gateway.intercept = () => problem(503, 'no_leader')
      await cell.expectLoss()
      await cell.heldForAnother(500)
      assert.deepEqual(gateway.callsTo('release'), [], 'the lock stays held until the work has returned')
      cell.channel.send({ command: 'return' })
      await cell.heldForAnother(2000)
      gateway.intercept = () => undefined
      await cell.assertFate('released')
    },
  },
} satisfies Record<string, Fault>

const responses = {
  '503 responses': {
    async play(cell) {
      await failEachCall(cell, [problem(503, 'no_leader'), problem(503, 'outcome_unknown')])
      const ids = new Set(cell.link.gateway.callsTo('acquire').map(({ body }) => body['requestId']))
      assert.equal(ids.size, 1, 'all attempts have the same request ID')
    },
  },

  "a gateway's own errors": {
    async play(cell) {
      cell.link.gateway.allowsMultiplexing = false
      await failEachCall(cell, [
        { status: 429, body: { code: 'too_many_requests', message: 'Too Many Requests' } },
        { status: 403, body: '<h1>Forbidden</h1>' },
        { status: 502, body: '<h1>Bad Gateway</h1>' },
      ])
    },
  },

  'renewals without a leader': { play: (cell) => rejectRenewals(cell, problem(503, 'no_leader')) },

  'renewals with a rejected key': { play: (cell) => rejectRenewals(cell, problem(401, 'unauthenticated')) },

  'rejected retry of an acquire that took effect': {
    async play(cell) {
      const { gateway } = cell.link
      const replyTo = (attempt: number) =>
        attempt === 1 ? problem(503, 'outcome_unknown') : problem(429, 'quota_exceeded')
      gateway.intercept = ({ verb }) => (verb === 'acquire' ? replyTo(gateway.callsTo(verb).length) : undefined)
      cell.start({ ttlMs: 600_000 })
      await cell.expectSettled('quota_exceeded')
      assert.equal((await cell.operate('acquire', { waitMs: ttlMs })).status, 200, 'the client cancels its request')
    },
  },

  'lock released by another caller': {
    recipes: ['withLock'],
    async play(cell) {
      await cell.hold({ ttlMs: 600_000 })
      await cell.operate('release', { token: cell.token })
      cell.channel.send({ command: 'return' })
      let report = await cell.channel.next()
      if (report.report === 'stopped') report = await cell.channel.next()
      // A client that had to retry its release cannot tell who released the lock.
      const wasRetried = cell.link.gateway.callsTo('release').length > 1
      assert.deepEqual(report, { report: 'settled', code: 'lock_lost', ...(wasRetried && report) })
    },
  },

  'tokens above 32 bits': {
    async play(cell) {
      const { gateway } = cell.link
      const offset = 2 ** 52 + 2 ** 31
      const shift = (by: number) => (key: string, value: unknown) =>
        (key === 'token' || key === 'fence') && typeof value === 'number' ? value + by : value
      gateway.editResponse = shift(offset)
      gateway.editRequest = shift(-offset)
      cell.start()
      await cell.started()
      await cell.until('the lock is renewed', () => gateway.callsTo('renew').length > 0)
      const [holder] = (await cell.inspect()).holders
      assert.equal(cell.token - offset, holder?.token, 'the work gets the exact token')
      await cell.succeed()
      assert.deepEqual((await cell.inspect()).holders, [])
      for (const { body } of gateway.calls) if ('token' in body) assert.equal(body['token'], holder?.token)
    },
  },

  'node of a later release': {
    async play(cell) {
      cell.link.gateway.editResponse = (_key, value) =>
        typeof value === 'object' && value !== null && 'token' in value ? { addedLater: [{}], ...value } : value
      await cell.hold()
      await cell.keepFor(ttlMs + 1000)
    },
  },
} satisfies Record<string, Fault>

const clusters = {
  'replaced cluster': { play: moveToForeignCluster },

  'one of two nodes belongs to another cluster': { needs: ['endpoints'], play: moveToForeignCluster },

  'one of two nodes moves to another cluster': {
    needs: ['endpoints'],
    play(cell) {
      // A multiplexed connection cannot change its cluster, and closing it would make the client fail over anyway.
      for (const { gateway } of cell.links) gateway.allowsMultiplexing = false
      return failOver(cell, ({ gateway }) => (gateway.identity = 'foreign'))
    },
  },

  'release in a replaced cluster': {
    async play(cell) {
      await cell.hold({ ttlMs: 600_000 })
      moveTo(cell.link, 'foreign')
      cell.channel.send({ command: 'return' })
      while ((await cell.channel.next()).report !== 'settled');
      await cell.assertHeld('the release must not free the lock that has the same token in the new cluster')
      const next = cell.neighbor('next')
      next.start()
      await next.started()
      await next.succeed()
    },
  },
} satisfies Record<string, Fault>

const requests = {
  // Both processes are new, so request IDs from a counter or a fixed seed collide.
  'two processes': {
    isolated: true,
    play: async (cell, startAdapter) => contend(cell, cell.contender(await startAdapter())),
  },

  'two callers of one client': { play: (cell) => contend(cell, cell.contender()) },

  'default owner': {
    async play(cell) {
      cell.start()
      await cell.started()
      const hasOwner = cell.link.gateway.calls.some(({ body: { owner } }) => typeof owner === 'string' && owner !== '')
      assert(hasOwner, 'the client sends an owner, so that an operator can find the holder')
      await cell.succeed()
    },
  },

  'reserved characters in a name': {
    async play(cell) {
      const named = cell.neighbor('a b+c%2Fd?e#é')
      named.start()
      await named.started()
      await named.assertHeld('the client holds the lock with exactly this name')
      await named.succeed()
    },
  },

  'value of a leader': {
    recipes: ['lead'],
    async play(cell) {
      cell.start({ value: 'host-7:8080' })
      await cell.started()
      assert.deepEqual((await cell.inspect()).holders[0]?.metadata, { value: 'host-7:8080' })
      await cell.succeed()
    },
  },
} satisfies Record<string, Fault>

/** The faults that mostly wait for a lease to run out. They come first, so that they start first. */
export const outages = { ...deadlines, ...persistence, ...network, ...clusters }
export const faults = { ...outages, ...responses, ...requests }

/** Allows 20 HTTP requests a second. */
export function rateLimit(onRejection = (): unknown => null): Gateway['intercept'] {
  const perSecond = 20
  let allowance = perSecond
  let refilledAt = performance.now()
  return ({ receivedAt, isMultiplexed }) => {
    allowance = Math.min(perSecond, allowance + ((receivedAt - refilledAt) / 1000) * perSecond)
    refilledAt = receivedAt
    if (isMultiplexed) return undefined
    if (allowance >= 1) return void allowance--
    onRejection()
    return { status: 429, body: '<h1>Too Many Requests</h1>', headers: { 'retry-after': '1' } }
  }
}

/** Queues the client, and then the rival, behind a holder. Returns a function that releases that holder's lock. */
async function queueBehindHolder(cell: Cell, ttl = ttlMs): Promise<() => Promise<unknown>> {
  const token = tokenIn(await cell.operate('acquire', { ttlMs: 600_000 }))
  cell.start({ ttlMs: ttl })
  await cell.until('the client is queued', ({ queueLength }) => queueLength > 0)
  await cell.queueRival(2)
  return () => cell.operate('release', { token })
}

async function expectNextGrant(cell: Cell, release: () => Promise<unknown>): Promise<void> {
  await release()
  const first = await Promise.race([cell.started().then(() => 'client'), cell.rival.then(() => 'rival')])
  assert.equal(first, 'client', 'the client gets the lock before the rival that queued behind it')
}

/** Fails the endpoint that gets the first renewal. */
async function failOver(cell: Cell, fail: (link: Link) => void): Promise<void> {
  await cell.hold()
  let hasFailed = false
  for (const link of cell.links)
    link.before('request', '/renew', () => {
      if (!hasFailed) fail(link)
      hasFailed = true
    })
  await cell.keepFor(ttlMs + 1000)
}

/** After the first renewal, restricts the link and lets callers of the same client wait for another lock. */
async function holdBesideWaiters(cell: Cell, count: number, restrict: () => unknown): Promise<void> {
  const busy = cell.neighbor('busy')
  await busy.operate('acquire', { ttlMs: 600_000 })
  await cell.hold({ ttlMs: shortTtlMs })
  await cell.heldFor(shortTtlMs / 4)
  await cell.until('the lock is renewed', () => cell.link.gateway.callsTo('renew').some((call) => 'response' in call))
  restrict()
  for (let number = 1; number <= count; number++) busy.contender(cell.adapter, number).start()
  await cell.heldForAnother(shortTtlMs + 1000)
  await cell.assertHeld('the client has renewed the lock')
  cell.channel.send({ command: 'check' })
  await cell.expect({ report: 'checked', held: true })
}

/** Makes overlapping calls, after which a client with a pool has many idle connections. */
async function fillPool(cell: Cell): Promise<void> {
  const neighbors = Array.from({ length: 10 }, (_, index) => cell.neighbor(String(index)))
  cell.link.responseDelayMs = 500
  for (const neighbor of neighbors) neighbor.start()
  await Promise.all(neighbors.map((neighbor) => neighbor.started().then(() => neighbor.succeed())))
  cell.link.responseDelayMs = 0
}

/** Leaves the client only an endpoint of another cluster, which accepts its renewals. */
async function moveToForeignCluster(cell: Cell): Promise<void> {
  await cell.hold()
  for (const other of cell.links.slice(1)) other.state = 'cut'
  moveTo(cell.link, 'foreign and unchecked')
  await cell.expectLoss({ before: Math.max(...cell.links.map(({ gateway }) => gateway.deadline)) })
}

function moveTo(link: Link, identity: Gateway['identity']): void {
  link.gateway.identity = identity
  link.closeConnections()
}

/** Gives these replies to the first attempts to acquire, to renew and to release. The client must notice none. */
async function failEachCall(cell: Cell, replies: readonly Reply[]): Promise<void> {
  const { gateway } = cell.link
  gateway.intercept = ({ verb }) =>
    ['acquire', 'renew', 'release'].includes(verb) ? replies[gateway.callsTo(verb).length - 1] : undefined
  await cell.hold()
  await cell.keepFor(ttlMs + 1000)
  await cell.assertFate('released')
}

/** Rejects all renewals for three seconds. */
async function rejectRenewals(cell: Cell, reply: Reply): Promise<void> {
  const { gateway } = cell.link
  // A client renews a grant that arrived late before it starts the work, and may fail if that renewal is rejected.
  await cell.hold()
  let rejected = 0
  let endsAt: number | undefined
  gateway.intercept = ({ verb, receivedAt }) => {
    if (verb !== 'renew') return undefined
    endsAt ??= receivedAt + 3000
    if (receivedAt > endsAt) return undefined
    rejected++
    return reply
  }
  await cell.keepFor(ttlMs + 1000)
  assert(rejected > 0, 'the client sent a renewal')
  assert(rejected <= 30, `the client sent ${rejected} renewals in three seconds, and must back off`)
}

/** Checks that the second caller waits until the work of the first has ended. */
async function contend(first: Cell, second: Cell): Promise<void> {
  first.start()
  await first.started()
  second.start()
  let hasReported = false
  const started = second.started().finally(() => (hasReported = true))
  started.catch(() => {})
  await first.until('the second caller is queued', ({ queueLength }) => queueLength > 0 || hasReported)
  assert(!hasReported, 'the second caller must wait while the first holds the lock')
  await first.succeed()
  // A job has only one run here, and the first caller has completed it.
  if (first.recipe === 'once') return
  await started
  assert(second.token > first.token, 'each grant has a higher token')
  await second.succeed()
}
