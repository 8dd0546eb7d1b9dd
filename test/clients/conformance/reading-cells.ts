// What a client shows of a lock: the caller's own queue position, and complete lists of holders and waiters.
import assert from 'node:assert/strict'
import { tokenIn } from '../../support/processes/http-client.ts'
import type { Cell } from './cell.ts'
import type { Fault } from './faults.ts'
import type { ListedLock, Start } from './protocol.ts'

/** More than fit on the first page of any list. */
const crowd = 105
const longMs = 600_000

export const readingCells = {
  'queue position': { needs: ['sequence'], play: (cell) => waitInLine(cell, {}) },

  'queue position in a session': {
    needs: ['sequence', 'sessions'],
    play: (cell) => waitInLine(cell, { session: cell.lock }),
  },

  'caller that does not ask for its position': {
    needs: ['sequence'],
    async play(cell) {
      const token = tokenIn(await cell.operate('acquire', { ttlMs: longMs }))
      cell.start()
      await cell.until('the client is queued', ({ queueLength }) => queueLength === 1)
      assert.notEqual(cell.link.gateway.callsTo('acquire')[0]?.body['pollMs'], 0, 'its first call is a long poll')
      await cell.operate('release', { token })
      await cell.started()
      await cell.succeed()
    },
  },

  'metadata of a holder': {
    needs: ['inspect'],
    async play(cell) {
      const metadata = { address: '10.0.0.7:8080', zones: ['a', 'ü'] }
      cell.start({ metadata })
      await cell.started()
      const [lock] = await read(cell.contender(), 'inspect')
      assert.deepEqual(lock?.holders[0]?.metadata, metadata)
      await cell.succeed()
    },
  },

  'large group': {
    needs: ['inspect'],
    async play(cell) {
      const session = await openSession(cell)
      const tokens = await join(cell, session, crowd)
      const waiters: unknown[] = []
      while (waiters.length < crowd)
        waiters.push((await cell.operate('acquire', { session, waitMs: longMs, pollMs: 0 })).body['sequence'])
      const [lock] = await read(cell, 'inspect')
      assert.deepEqual({ tokens: tokensOf(lock), waiters: lock?.waiters }, { tokens, waiters })
    },
  },

  'long listing': {
    needs: ['inspect'],
    async play(cell) {
      const session = await openSession(cell)
      const expected: [lock: string, tokens: number[]][] = []
      for (let index = 0; index < crowd; index++) {
        const member = cell.neighbor(`${1000 + index}`)
        // A row of the listing has only ten holders.
        expected.push([member.lock, await join(member, session, index === 0 ? 11 : 1)])
      }
      const listed = await read(cell, 'list')
      assert.deepEqual(
        listed.map((row) => [row.lock, tokensOf(row)]),
        expected,
      )
    },
  },
} satisfies Record<string, Fault>

/** Queues one caller of each recipe. Each learns its position at once, and its grant has the same sequence number. */
async function waitInLine(cell: Cell, options: Partial<Start>): Promise<void> {
  const token = tokenIn(await cell.operate('acquire', { ttlMs: longMs }))
  const waiters: { waiter: Cell; sequence: number }[] = []
  for (const recipe of ['acquire', 'withLock', 'lead'] as const) {
    const position = waiters.length + 1
    const waiter = cell.contender(cell.adapter, position)
    waiter.start({ recipe, reportQueue: true, ...options })
    const report = await waiter.channel.next()
    const sequence = (await cell.inspect()).queue[position - 1]?.sequence ?? 0
    assert.deepEqual(report, { ...report, report: 'queued', sequence, position })
    waiters.push({ waiter, sequence })
  }
  const requestsWith = (isLongPoll: boolean): number => {
    const calls = cell.link.gateway.callsTo('acquire').filter(({ body }) => (body['pollMs'] !== 0) === isLongPoll)
    return new Set(calls.map(({ body }) => body['requestId'])).size
  }
  assert.equal(requestsWith(false), waiters.length, 'no caller waits for the end of a long poll to learn its position')
  await cell.until('each caller goes on with a long poll', () => requestsWith(true) === waiters.length)

  await cell.operate('release', { token })
  for (const { waiter, sequence } of waiters) {
    let report = await waiter.channel.next()
    while (report.report === 'queued') report = await waiter.channel.next()
    assert.deepEqual(report, { ...report, report: 'started', sequence })
    await waiter.succeed()
  }
}

async function openSession(cell: Cell): Promise<unknown> {
  return (await cell.call('/v1/sessions', { body: { ttlMs: longMs } })).body['session']
}

/** Adds shared holders, and returns their tokens. */
async function join(cell: Cell, session: unknown, count: number): Promise<number[]> {
  const tokens: number[] = []
  while (tokens.length < count) tokens.push(tokenIn(await cell.operate('acquire', { session, mode: 'shared' })))
  return tokens
}

async function read(cell: Cell, recipe: 'inspect' | 'list'): Promise<readonly ListedLock[]> {
  cell.start({ recipe })
  const report = await cell.channel.next()
  assert(report.report === 'listed', `expected a list, but got ${JSON.stringify(report)}`)
  await cell.expectSettled(null)
  return report.locks
}

function tokensOf(lock: ListedLock | undefined): number[] | undefined {
  return lock?.holders.map(({ token }) => token)
}
