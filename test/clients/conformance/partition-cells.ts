// The duties of a partition worker. Most cells have one partition, and a rival that waits for its lock.
import assert from 'node:assert/strict'
import { tokenIn } from '../../support/processes/http-client.ts'
import { reach, ttlMs } from './cell.ts'
import type { Cell } from './cell.ts'
import { leastMarginMs, rateLimit } from './faults.ts'
import type { Fault } from './faults.ts'
import { problem } from './gateway.ts'
import type { Start } from './protocol.ts'
import { commonCells, Worker } from './worker.ts'
import type { Work } from './worker.ts'

interface Holding {
  readonly worker: Worker
  readonly work: Work
  /** The cell of the partition's lock. */
  readonly lock: Cell
}

interface GroupView {
  readonly workers: readonly { readonly hung?: readonly string[] }[]
}

/** These mostly wait for a lease to run out. They come first, so that they start first. */
const deadlines = {
  // The cluster reclaims a grant after 30 seconds if no call has fetched it.
  'outage after a queued grant': {
    async play(cell) {
      const lock = cell.neighbor('partitions/0')
      const token = tokenIn(await lock.operate('acquire', { ttlMs: 600_000 }))
      const worker = Worker.start(cell, { count: 1, ttlMs: 60_000 })
      await lock.until('the worker is queued', ({ queueLength }) => queueLength > 0)
      await lock.operate('release', { token })
      cell.link.before('response', '"action":"run"', () => queueMicrotask(() => (cell.link.state = 'silent')))
      const work = await worker.next('started')
      cell.link.state = 'silent'
      await lock.queueRival()
      await expectLoss({ worker, work, lock })
    },
  },

  outage: {
    async play(cell) {
      const holding = await hold(cell)
      const { worker, work, lock } = holding
      cell.link.state = 'silent'
      const { at } = await expectLoss(holding)
      assert(at < cell.link.gateway.deadline - leastMarginMs, 'the work is told to stop before the safety margin')
      await lock.operate('release', { token: await lock.rival })
      cell.link.state = 'up'
      worker.end(work)
      await worker.next('error', { code: 'lock_lost' })
      assert((await worker.next('started')).token > work.token, 'the worker joins again')
      await worker.leave()
    },
  },

  'heartbeat that arrives after the deadline': {
    async play(cell) {
      const holding = await hold(cell)
      const resume = cell.link.holdResponses()
      await expectLoss(holding)
      resume()
      await heartbeats(cell, holding.worker, 2)
      assert.equal(await holding.worker.isHeld(holding.work), false, 'a loss is final')
      assert.equal(holding.worker.all('started').length, 1, 'a partition never has two calls of its work')
      await holding.worker.leave()
    },
  },

  'paused client': {
    isolated: true,
    async play(cell) {
      const { worker, work, lock } = await hold(cell)
      cell.adapter.signal('SIGSTOP')
      await lock.rival
      cell.link.state = 'silent'
      const isHeld = worker.isHeld(work)
      cell.adapter.signal('SIGCONT')
      assert.equal(await isHeld, false, 'the client must no longer rely on the lock')
      await worker.next('stopped', { code: 'lock_lost' })
    },
  },

  'revocation before an outage': {
    async play(cell) {
      const holding = await hold(cell)
      cell.link.state = 'silent'
      await holding.lock.operate('revoke', { token: holding.work.token })
      await expectLoss(holding)
    },
  },

  'slow handover': {
    async play(cell) {
      const { first, second, moving } = await beginHandover(cell)
      await reach(performance.now() + ttlMs + 1000)
      assert.deepEqual(second.all('started'), [], 'the heartbeats renew a partition until its work has returned')
      first.end(moving)
      await second.next('started')
      await Promise.all([first.leave(), second.leave()])
    },
  },

  'slow cluster': {
    play: (cell) => keepThrough(cell, () => (cell.link.responseDelayMs = ttlMs / 4)),
  },

  'several silent heartbeats in a row': {
    async play(cell) {
      let silenced = 0
      const silence = (): void => {
        cell.link.hangConnections()
        if (++silenced < 3) cell.link.before('request', '/heartbeat', silence)
      }
      await keepThrough(cell, () => cell.link.before('request', '/heartbeat', silence))
      assert.equal(silenced, 3)
    },
  },

  'new connections fail beside own waiters': {
    needs: ['limits'],
    isolated: true,
    play: (cell) => keepBesideWaiters(cell, 10, () => cell.link.stopListening()),
  },

  'own waiters behind a rate limit': {
    needs: ['limits'],
    isolated: true,
    play: (cell) => keepBesideWaiters(cell, 200, () => (cell.link.gateway.intercept = rateLimit())),
  },

  'release of a lost session': {
    async play(cell) {
      const { gateway } = cell.link
      // Leases do not run during an outage. A single node cannot have one, so the client is told of a shorter lease.
      gateway.editResponse = (key, value) => (key === 'validForMs' ? Math.min(8000, Number(value)) : value)
      const holding = await hold(cell, { ttlMs: 600_000 })
      gateway.intercept = () => problem(503, 'no_leader')
      await expectLoss(holding)
      gateway.intercept = () => undefined
      await heartbeats(cell, holding.worker, 2)
      await assertHolds(holding, 'the session stays open until its work has returned')
      holding.worker.end(holding.work)
      await expectRelease(holding)
      await holding.worker.leave()
    },
  },
} satisfies Record<string, Fault>

const duties = {
  'names and a limit': {
    async play(cell) {
      const names = ['eu', 'a b+c%2F?é', '7']
      const worker = Worker.start(cell, { names, maxPartitions: 2, lockDelayMs: 1500 })
      for (const { partition = '', token } of [await worker.next('started'), await worker.next('started')]) {
        assert(names.includes(partition))
        assert.equal((await cell.neighbor(`partitions/${partition}`).inspect()).holders[0]?.token, token)
      }
      await heartbeats(cell, worker, 3)
      assert.equal(worker.running.size, 2)
      const body = cell.link.gateway.callsTo('heartbeat')[0]?.body
      assert.equal(body?.['lockDelayMs'], 1500)
      assert(typeof body['owner'] === 'string' && body['owner'] !== '', 'the client sends an owner')
      await worker.leave()
    },
  },

  handover: {
    async play(cell) {
      const { first, second, moving } = await beginHandover(cell)
      await heartbeats(cell, first, 8)
      assert.deepEqual(second.all('started'), [], 'a partition moves only after its work has returned')
      first.end(moving)
      const moved = await second.next('started')
      assert(moved.partition === moving.partition && moved.token > moving.token)
      assert.deepEqual([first.all('started').length, first.all('stopped').length], [2, 1], 'the other partition stays')
      first.assertNoErrors()
      await Promise.all([first.leave(), second.leave()])
    },
  },

  'lost and replayed heartbeats': {
    async play(cell) {
      const { gateway } = cell.link
      gateway.intercept = ({ verb }) =>
        verb === 'heartbeat' && gateway.calls.length % 3 === 0 ? problem(503, 'outcome_unknown') : undefined
      const { first, second, moving } = await beginHandover(cell)
      const replay = async (): Promise<void> => {
        for (const { body } of gateway.callsTo('heartbeat').toReversed())
          await cell.post('partitions', 'heartbeat', body)
        for (const work of [...first.running.values(), ...second.running.values()])
          await assertHolds({ work, lock: cell.neighbor(`partitions/${work.partition}`) }, 'a replay ends no grant')
      }
      await replay()
      first.end(moving)
      await second.next('started')
      await replay()
      await Promise.all([first.leave(), second.leave()])
    },
  },

  stopped: { play: (cell) => shutDown(cell, 'stop') },

  closed: { needs: ['close'], play: (cell) => shutDown(cell, 'close') },

  revoked: {
    async play(cell) {
      const holding = await hold(cell, { ttlMs: 600_000 })
      const { worker, work, lock } = holding
      await lock.operate('revoke', { token: work.token })
      assert.equal((await expectLoss(holding)).endedBy, 'revoked')
      await worker.next('error', { code: 'lock_lost' })
      await heartbeats(cell, worker, 2)
      await assertHolds(holding, 'the lock stays held while the work stops')
      worker.end(work)
      await expectRelease(holding)
      await worker.leave()
    },
  },

  'maximum hold time': {
    async play(cell) {
      const holding = await hold(cell, { maxHoldMs: ttlMs })
      await expectLoss(holding)
      await holding.worker.next('error', { code: 'lock_lost' })
      await holding.worker.leave()
    },
  },

  'work hangs': {
    async play(cell) {
      const worker = Worker.start(cell, { count: 1, ttlMs: 600_000 })
      const work = await worker.next('started')
      await cell.neighbor('partitions/0').operate('break', { token: work.token })
      await worker.next('stopped', { code: 'lock_lost' })
      await worker.until(
        'the group shows the hung work',
        async () => (await groupOf(cell)).workers[0]?.hung?.[0] === '0',
        500,
      )
      await heartbeats(cell, worker, 3)
      assert.equal(worker.all('started').length, 1, 'a partition never has two calls of its work')
      worker.end(work)
      assert((await worker.next('started')).token > work.token)
      await worker.leave()
    },
  },

  'work returns early': {
    async play(cell) {
      const { worker, work } = await hold(cell)
      worker.end(work)
      const returnedAt = performance.now()
      const again = await worker.next('started')
      assert.equal(again.token, work.token, 'the work is restarted under the same lock')
      assert(again.at - returnedAt > 500, 'the restart is delayed')
      worker.assertNoErrors()
      await worker.leave()
    },
  },

  'work keeps failing': { play: (cell) => failRepeatedly(cell, { retryMs: 200, lastsMs: 0 }) },

  'work keeps failing slowly': { play: (cell) => failRepeatedly(cell, { retryMs: 50, lastsMs: 2000 }) },

  'ended session': {
    async play(cell) {
      const { gateway } = cell.link
      const worker = Worker.start(cell, { count: 1, ttlMs: 600_000 })
      worker.isObedient = true
      const work = await worker.next('started')
      const session = gateway.callsTo('heartbeat')[0]?.body['session']
      gateway.intercept = ({ body }) => (body['session'] === session ? problem(410, 'session_ended') : undefined)
      await worker.next('stopped', { code: 'lock_lost' })
      await worker.next('error', { code: 'lock_lost' })
      await worker.until(
        'it opens a new session',
        () => gateway.callsTo('heartbeat').at(-1)?.body['session'] !== session,
      )
      assert((await worker.next('started')).token > work.token)
      await worker.leave()
    },
  },
} satisfies Record<string, Fault>

export const partitionCells = { ...deadlines, ...duties, ...commonCells({ count: 1 }) }

const groupOf = (cell: Cell) => cell.read<GroupView>('partitions')

/** Starts a worker, waits until its only partition runs, and queues the rival. */
async function hold(cell: Cell, options: Partial<Start> = {}): Promise<Holding> {
  const worker = Worker.start(cell, { count: 1, ...options })
  const work = await worker.next('started')
  const lock = cell.neighbor('partitions/0')
  await lock.queueRival()
  return { worker, work, lock }
}

async function assertHolds({ work, lock }: Omit<Holding, 'worker'>, why: string): Promise<void> {
  assert.equal((await lock.inspect()).holders[0]?.token, work.token, why)
}

/** Checks that the client tells the work to stop before the rival gets the lock, without being asked. */
async function expectLoss({ worker, work, lock }: Holding) {
  const passed = lock.rival.then(() => reach(0)).then(() => worker.all('stopped').length)
  // A lease may be longer than the time for which `next` waits.
  await Promise.race([passed, worker.next('stopped').catch(() => passed)])
  const [stop] = worker.all('stopped')
  assert(stop !== undefined, 'the work must be told to stop before the rival gets the lock')
  assert.deepEqual([stop.token, stop.code], [work.token, 'lock_lost'])
  return stop
}

/** Only a release can let the rival in within the time of a cell, because the TTL is ten minutes. */
async function expectRelease({ worker, work, lock }: Holding): Promise<void> {
  await worker.until('the lock is released', async () => (await lock.inspect()).holders[0]?.token !== work.token, 500)
}

async function heartbeats(cell: Cell, worker: Worker, count: number): Promise<void> {
  const answered = () => cell.link.gateway.callsTo('heartbeat').filter((call) => 'response' in call).length
  const goal = answered() + count
  await worker.until(`it sends ${count} heartbeats`, () => answered() >= goal)
}

/** Starts a second worker beside one with two partitions, and waits until one of those is told to stop. */
async function beginHandover(cell: Cell) {
  const first = Worker.start(cell, { count: 2 })
  const works = [await first.next('started'), await first.next('started')]
  const second = Worker.start(cell.contender(), { count: 2 })
  const { token } = await first.next('stopped')
  return { first, second, moving: works.find((work) => work.token === token) as Work }
}

async function keepThrough(cell: Cell, disturb: () => unknown): Promise<void> {
  const holding = await hold(cell)
  await heartbeats(cell, holding.worker, 2)
  disturb()
  await reach(performance.now() + ttlMs + 1000)
  await assertHolds(holding, 'the client has renewed the session')
  assert(await holding.worker.isHeld(holding.work), 'the work may continue')
  cell.link.responseDelayMs = 0
  cell.channel.send({ command: 'stop' })
  holding.worker.end(holding.work)
}

async function keepBesideWaiters(cell: Cell, count: number, restrict: () => unknown): Promise<void> {
  const busy = cell.neighbor('busy')
  await busy.operate('acquire', { ttlMs: 600_000 })
  await keepThrough(cell, () => {
    restrict()
    for (let number = 1; number <= count; number++) busy.contender(cell.adapter, number).start({ recipe: 'withLock' })
  })
}

async function shutDown(cell: Cell, command: 'stop' | 'close'): Promise<void> {
  const holding = await hold(cell, { ttlMs: 600_000 })
  const { worker, work } = holding
  cell.channel.send({ command })
  await worker.next('stopped')
  await heartbeats(cell, worker, 2)
  await assertHolds(holding, 'the lock stays held while the work stops')
  assert.deepEqual(worker.all('settled'), [], 'the call waits for its work')
  worker.end(work)
  await worker.next('settled')
  assert.notEqual((await holding.lock.inspect()).holders[0]?.token, work.token, 'the call has released the lock')
  assert.deepEqual((await groupOf(cell)).workers, [], 'the worker has left the group')
  worker.assertNoErrors()
}

async function failRepeatedly(cell: Cell, { retryMs, lastsMs }: { retryMs: number; lastsMs: number }): Promise<void> {
  const failing = Worker.start(cell, { count: 1, retryMs })
  failing.isObedient = true
  failing.onStart = (work) => setTimeout(() => failing.end(work, 'throw'), lastsMs)
  await failing.until(
    'the group shows the cause',
    async () => JSON.stringify(await groupOf(cell)).includes('the work failed'),
    500,
  )
  const tokens = failing.all('started').map(({ token }) => token)
  assert.deepEqual(tokens.slice(0, 3), Array(3).fill(tokens[0]), 'the work is restarted under the same lock')
  for (let count = 0; count < 3; count++) await failing.next('error', { code: 'work_failed' })
  const healthy = Worker.start(cell.contender(), { count: 1 })
  await healthy.next('started')
  await Promise.all([failing.leave(), healthy.leave()])
}
