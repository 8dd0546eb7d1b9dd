// Plays each event of the matrix in real time, and checks what the caller is told. The driver then compares the fate of
// the lock with ../recipe-matrix/matrix.ts.
import assert from 'node:assert/strict'
import { tokenIn } from '../../support/processes/http-client.ts'
import type { Event } from '../recipe-matrix/matrix.ts'
import { ttlMs } from './cell.ts'
import type { Cell } from './cell.ts'

/** These events affect a whole client, so each of their cells gets an endpoint, and thus a client, of its own. */
export const needsOwnClient = /^(denied|outage|closed)/

export const events: Readonly<Record<Event | 'closed while waiting', (cell: Cell) => Promise<void>>> = {
  async denied(cell) {
    cell.start({ key: cell.testbed.keys.denied })
    // A campaign may either end, or report the denial and keep trying.
    await cell.expect({ code: 'forbidden', ...(cell.recipe !== 'lead' && { report: 'settled' }) })
    assert.deepEqual((await cell.inspect()).holders, [])
  },

  async 'outage shorter than the TTL'(cell) {
    await cell.hold()
    // A timer ends the outage, because polling a slow node would prolong it.
    cell.link.before('request', '/renew', () => {
      cell.link.state = 'cut'
      setTimeout(() => (cell.link.state = 'up'), ttlMs / 10)
    })
    await cell.keepFor(ttlMs + 1000)
    assert(cell.link.hasTriggered)
  },

  async 'outage longer than the TTL'(cell) {
    await cell.hold()
    cell.link.state = 'cut'
    await cell.expectLoss()
    await cell.rival
    cell.link.state = 'up'
    await returnAfterLoss(cell)
  },

  async 'work throws'(cell) {
    await cell.hold()
    cell.channel.send({ command: 'throw' })
    await cell.expect({ report: cell.recipe === 'lead' ? 'error' : 'settled', code: 'work_failed' })
    await cell.assertRun({ isDone: false, failures: 1 })
    if (cell.recipe === 'lead') await leadAgain(cell)
  },

  async 'work hangs'(cell) {
    await cell.hold()
    await cell.operate('revoke', { token: cell.token })
    await cell.expectStop({ endedBy: 'revoked' })
    await cell.rival
    await returnAfterLoss(cell)
  },

  async revoked(cell) {
    await cell.hold()
    await cell.operate('revoke', { token: cell.token })
    await cell.expect({ report: 'stopped', code: 'lock_lost', endedBy: 'revoked' })
    await cell.assertHeld('the lock stays held while the work stops')
    await returnAfterLoss(cell)
  },

  async broken(cell) {
    await cell.hold()
    await cell.operate('break', { token: cell.token })
    await cell.expect({ report: 'stopped', code: 'lock_lost', endedBy: 'broken' })
    await returnAfterLoss(cell)
  },

  async paused(cell) {
    await cell.hold()
    await cell.whilePaused(() => cell.heldFor(ttlMs + 1000))
    await cell.keepFor(0)
  },

  async 'maximum hold time'(cell) {
    await cell.hold({ maxHoldMs: ttlMs })
    await cell.expectLoss({ endedBy: 'max_hold' })
    await cell.rival
    await returnAfterLoss(cell)
  },

  async closed(cell) {
    await cell.hold()
    cell.channel.send({ command: 'close' })
    await cell.expect({ report: 'stopped', code: 'closed' })
    await cell.heldForAnother(1000)
    await cell.assertHeld('the lock stays held while the work stops')
    cell.channel.send({ command: 'return' })
    await cell.expectSettled('closed', ...(cell.recipe === 'once' ? [] : [null]))
    await cell.channel.closed()
    await cell.assertRun({ isDone: false, failures: 0 })
  },

  async 'closed while waiting'(cell) {
    const token = tokenIn(await cell.operate('acquire', { ttlMs: 600_000 }))
    cell.start()
    await cell.until('the client is queued', ({ queueLength }) => queueLength === 1)
    cell.channel.send({ command: 'close' })
    await cell.expectSettled('closed', ...(cell.recipe === 'lead' ? [null] : []))
    await cell.channel.closed()
    await cell.operate('release', { token })
    assert.deepEqual((await cell.inspect()).holders, [], 'the request was withdrawn')
  },
}

/** Lets work that was told to stop return normally. The caller must not mistake that for a success. */
async function returnAfterLoss(cell: Cell): Promise<void> {
  cell.channel.send({ command: 'return' })
  // The caller of `acquire` already knows of the loss, so its release may succeed or fail.
  if (cell.recipe === 'acquire') await cell.expect({ report: 'settled' })
  else if (cell.recipe !== 'lead') await cell.expect({ report: 'settled', code: 'lock_lost' })
  const token = await cell.rival
  assert.equal((await cell.inspect()).holders[0]?.token, token, 'the rival is not disturbed')
  await cell.assertRun({ isDone: false, failures: 1 })
  if (cell.recipe === 'lead') await leadAgain(cell)
}

async function leadAgain(cell: Cell): Promise<void> {
  await cell.operate('release', { token: await cell.rival })
  await cell.started()
  cell.channel.send({ command: 'return' })
  await cell.expect({ report: 'settled', code: null })
}
