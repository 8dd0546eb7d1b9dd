// The duties of a session: one renewal keeps all its locks, they end together, and the loss of one spares the others.
import assert from 'node:assert/strict'
import { tokenIn } from '../../support/processes/http-client.ts'
import { reach, ttlMs } from './cell.ts'
import type { Cell } from './cell.ts'
import { closingCells } from './closing-cells.ts'
import { events } from './events.ts'
import type { Fault, faults } from './faults.ts'
import { problem } from './gateway.ts'
import type { Start } from './protocol.ts'

/** The default timeout of a call, after which a client gives up the release of a lock that has its own TTL. */
const callTimeoutMs = 15_000

/** The faults that a lock in a session must handle exactly like any other lock. */
const sharedFaults: readonly string[] = [
  'safety margin',
  'late response before an outage',
  'renewal that arrives after the deadline',
  'paused client',
  'grant that expires while the client is paused',
  'wall clock jumps',
  'slow cluster',
  'lost grant',
  'lost response to a release',
  'grant after a long wait',
  'one of two nodes is down',
  'one of two nodes is silent',
  'hung node behind a balancer, while waiting',
  'several silent attempts in a row',
  'renewals without a leader',
  'two callers of one client',
] satisfies (keyof typeof faults)[]

/** Whether this cell of a lock also runs in a session. */
export function appliesInSession(recipe: Start['recipe'], event: string): boolean {
  if (recipe === 'once') return false
  // A campaign ends with its session, as the cell `lost session` checks.
  if (recipe === 'lead' && event === 'outage longer than the TTL') return false
  return event in events || event in closingCells || sharedFaults.includes(event)
}

export const sessionCells = {
  'one renewal for all locks': {
    async play(cell) {
      const holders = Array.from({ length: 20 }, (_, index) => cell.neighbor(`${index}`))
      await startAll([cell, ...holders])
      await cell.keepFor(ttlMs + 1000)
      for (const holder of holders) await holder.keepFor(0)
      const { length } = cell.link.gateway.callsTo('renew')
      assert(length <= 10, `the client sent ${length} renewals within about one TTL`)
    },
  },

  'lost response to the opening': {
    async play(cell) {
      const { gateway } = cell.link
      gateway.intercept = (call) =>
        call === gateway.callsTo('sessions')[0] ? problem(503, 'outcome_unknown') : undefined
      await startAll([cell])
      const ids = gateway.callsTo('sessions').map(({ body }) => body['requestId'])
      assert(ids.length > 1 && typeof ids[0] === 'string' && new Set(ids).size === 1, 'the retry has the same ID')
      await cell.succeed()
    },
  },

  'lost session': {
    async play(cell) {
      const holders = await holdWithEachRecipe(cell)
      const waiter = await queueWaiter(cell)
      await endSession(cell, 'force=true')
      for (const holder of holders) await holder.expect({ report: 'stopped', code: 'lock_lost' })
      await waiter.expectSettled('session_ended')
      for (const holder of holders) holder.channel.send({ command: 'return' })
      await holders[0].expectSettled('lock_lost')
      // A campaign may also pass the error that ends it to its error handler.
      let end = await holders[2].channel.next()
      if (end.report === 'error') end = await holders[2].channel.next()
      assert(end.report === 'settled' && /^(session_ended|lock_lost)$/.test(`${end.code}`), JSON.stringify(end))

      const later = cell.neighbor('later')
      later.start()
      await later.expectSettled('session_ended')
      // A slow response causes a second attempt at the same opening.
      const openings = new Set(cell.link.gateway.callsTo('sessions').map(({ body }) => body['requestId']))
      assert.equal(openings.size, 1, 'a lost session is not reopened')
    },
  },

  'revoked session': {
    async play(cell) {
      const holders = await holdWithEachRecipe(cell)
      await endSession(cell, 'revoke=true')
      for (const holder of holders) await holder.expect({ report: 'stopped', code: 'lock_lost', endedBy: 'revoked' })
      for (const holder of holders) await holder.assertHeld('the lock stays held while the work stops')
    },
  },

  'one lock is revoked': { play: (cell) => loseOneLock(cell, 'revoke') },

  'one lock is broken': { play: (cell) => loseOneLock(cell, 'break') },

  'a renewal does not list the lost lock': {
    async play(cell) {
      // A node lists at most 64 lost locks, and then only counts them.
      cell.link.gateway.editResponse = (key, value) => (key === 'taken' ? undefined : value)
      await loseOneLock(cell, 'break')
    },
  },

  'release that outlasts its timeout': {
    async play(cell) {
      const { gateway } = cell.link
      await cell.hold()
      gateway.intercept = ({ verb }) => (verb === 'release' ? problem(503, 'no_leader') : undefined)
      cell.channel.send({ command: 'return' })
      await cell.heldForAnother(callTimeoutMs + 2000)
      gateway.intercept = () => undefined
      // The session is still renewed, so the lock would never expire.
      await cell.assertFate('released')
    },
  },

  'closed session': {
    async play(cell) {
      const holders = await holdWithEachRecipe(cell)
      const [block, byHand, leader] = holders
      const waiter = await queueWaiter(cell)
      cell.channel.send({ command: 'closeSession' })
      for (const holder of holders) await holder.expect({ report: 'stopped', code: 'closed' })
      await waiter.expectSettled('closed')
      await reach(performance.now() + 1000)
      for (const holder of holders) await holder.assertHeld('the session stays open while its work runs')

      for (const work of [block, leader]) work.channel.send({ command: 'return' })
      await cell.channel.closed()
      assert.deepEqual((await byHand.inspect()).holders, [], 'closing releases a lock that was acquired by hand')
      const other = cell.neighbor('in another session')
      other.start({ session: other.lock })
      await other.started()
      await other.succeed()
    },
  },
} satisfies Record<string, Fault>

async function startAll(cells: readonly Cell[]): Promise<void> {
  for (const cell of cells) cell.start()
  for (const cell of cells) await cell.started()
}

async function holdWithEachRecipe(cell: Cell) {
  const holders = [cell, cell.neighbor('by hand', 'acquire'), cell.neighbor('election', 'lead')] as const
  await startAll(holders)
  return holders
}

async function queueWaiter(cell: Cell): Promise<Cell> {
  const waiter = cell.neighbor('busy')
  tokenIn(await waiter.operate('acquire', { ttlMs: 600_000 }))
  waiter.start()
  await waiter.until('the client is queued', ({ queueLength }) => queueLength === 1)
  return waiter
}

async function endSession(cell: Cell, query: string): Promise<void> {
  const [holder] = (await cell.inspect()).holders
  const { status } = await cell.call(`/v1/sessions/${holder?.session}?${query}`, { method: 'DELETE' })
  assert(status < 300, `ending the session failed with ${status}`)
}

async function loseOneLock(cell: Cell, verb: 'revoke' | 'break'): Promise<void> {
  const other = cell.neighbor('other')
  await startAll([cell, other])
  await cell.operate(verb, { token: cell.token })
  await cell.expect({ report: 'stopped', code: 'lock_lost' })
  await other.heldForAnother(ttlMs + 1000)
  await other.keepFor(0)
}
