// The duties of a closing client, beyond the event `closed`: it never hands over a lock whose holder may still be working.
import { ttlMs } from './cell.ts'
import type { Cell } from './cell.ts'
import type { Fault } from './faults.ts'

/** How long a closing client waits for a lock that was acquired by hand. */
const graceMs = 15_000

export const closingCells = {
  'closed during slow work': {
    recipes: ['withLock', 'lead'],
    needs: ['close'],
    async play(cell) {
      await holdAndClose(cell)
      await cell.heldForAnother(graceMs + ttlMs + 1000)
      await cell.assertHeld('the client renews the lock for as long as the work runs')
      await returnAndRelease(cell)
      await cell.channel.closed()
    },
  },

  'closed with a limit': {
    recipes: ['withLock'],
    needs: ['close'],
    async play(cell) {
      await holdAndClose(cell, { timeoutMs: 1000 })
      await expectExpiry(cell)
    },
  },

  'closed without a release': {
    recipes: ['acquire'],
    needs: ['close'],
    async play(cell) {
      await holdAndClose(cell)
      await expectExpiry(cell)
    },
  },

  'closed inside the work': {
    recipes: ['withLock'],
    needs: ['close', 'closeInside'],
    async play(cell) {
      await cell.hold()
      cell.channel.send({ command: 'closeInside' })
      await cell.channel.closed()
      await cell.expect({ report: 'stopped', code: 'closed' })
      await cell.heldForAnother(ttlMs + 1000)
      await cell.assertHeld('the work keeps its lock after its own call has returned')
      await returnAndRelease(cell)
    },
  },
} satisfies Record<string, Fault>

async function holdAndClose(cell: Cell, limit: { timeoutMs?: number } = {}): Promise<void> {
  await cell.hold()
  cell.channel.send({ command: 'close', ...limit })
  await cell.expect({ report: 'stopped', code: 'closed' })
}

async function returnAndRelease(cell: Cell): Promise<void> {
  cell.channel.send({ command: 'return' })
  await cell.expectSettled('closed', null)
  await cell.assertFate('released')
}

async function expectExpiry(cell: Cell): Promise<void> {
  await cell.channel.closed()
  await cell.assertHeld('a client that stops waiting releases nothing')
  await cell.assertFate('expired')
}
