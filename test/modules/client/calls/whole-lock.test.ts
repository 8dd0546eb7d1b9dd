// Tests that the client lists all holders and waiters of a lock, or fails.
import t from 'tap'
import type { LockStatus } from '../../../../src/client/calls/responses.ts'
import { readWholeLock } from '../../../../src/client/calls/whole-lock.ts'
import { HoldfastError } from '../../../../src/client/index.ts'
import { startWorld } from '../../../support/client/client-world.ts'

interface Page {
  /** The sequence numbers of the holders and of the waiters. */
  readonly holders: readonly number[]
  readonly queue?: readonly number[]
  readonly holderCount?: number
  readonly cursor?: string | null
}

/** Returns the sequence numbers that the client makes of these responses. */
async function read(...pages: (Page | Error)[]) {
  const requestsOf = (sequences: readonly number[] = []) => sequences.map((sequence) => ({ sequence }))
  const { holders, queue } = await readWholeLock(async (): Promise<LockStatus> => {
    const page = pages.shift() ?? new Error('there is no further page')
    if (page instanceof Error) throw page
    return Object({ queueLength: 0, ...page, holders: requestsOf(page.holders), queue: requestsOf(page.queue) })
  })
  return { holders: holders.map(({ sequence }) => sequence), queue: queue.map(({ sequence }) => sequence) }
}

t.test('inspect() and listLocks() return every holder of a large group', async (t) => {
  const { client } = await startWorld(t)
  const session = await client.session()
  const locks = await Promise.all(Array.from({ length: 130 }, () => session.acquire('group', { mode: 'shared' })))
  const tokens = locks.map(({ token }) => token).sort((a, b) => a - b)
  const inspected = await client.inspect('group')
  t.same(
    inspected.holders.map(({ token }) => token),
    tokens,
  )
  t.notOk('cursor' in inspected)
  const { value: listed } = await client.listLocks().next()
  t.same(
    listed?.holders.map(({ token }) => token),
    tokens,
  )
})

t.test('listLocks() needs a further request only for a lock whose holders the node does not list', async (t) => {
  const world = await startWorld(t)
  const session = await world.client.session()
  const counts = { a: 11, b: 200, c: 201 }
  for (const [name, length] of Object.entries(counts))
    await Promise.all(Array.from({ length }, () => session.acquire(name, { mode: 'shared' })))
  const list = async (): Promise<readonly string[]> => {
    const sentBefore = world.sent.length
    const locks = await Array.fromAsync(world.client.listLocks())
    t.same(Object.fromEntries(locks.map(({ lock, holders }) => [lock, holders.length])), counts)
    return world.sent.slice(sentBefore)
  }
  const listing = 'GET /v1/locks?prefix=&limit=1000'
  const readOf = (lock: string): string => `GET /v1/locks/${lock}?limit=1000`
  t.same(await list(), [`${listing}&allHolders=true`, readOf('c')])

  world.intercept(async (request, go) => {
    if (!request.path.includes('allHolders')) return go()
    const body = { type: 'urn:holdfast:error:invalid_request', code: 'invalid_request', detail: 'unknown parameter' }
    return { ...(await go()), status: 400, body }
  })
  t.same(await list(), [`${listing}&allHolders=true`, listing, ...['a', 'b', 'c'].map(readOf)], 'as in release 2.0.0')
})

t.test('the holder of an exclusive lock stays listed while the later pages have only waiters', async (t) => {
  const lock = await read({ holders: [1], queue: [2], cursor: 'a' }, { holders: [], queue: [3], cursor: null })
  t.same(lock, { holders: [1], queue: [2, 3] })
})

t.test('a lock that changes hands between pages shows its new holder alone, and not as a waiter', async (t) => {
  const lock = await read({ holders: [1], queue: [2, 3], cursor: 'a' }, { holders: [2], queue: [4], cursor: null })
  t.same(lock, { holders: [2], queue: [3, 4] })
})

t.test('a page that cannot be read fails the whole read', async (t) => {
  const outage = new HoldfastError('unreachable', 'no endpoint responded')
  await t.rejects(read({ holders: [1], holderCount: 2, cursor: 'a' }, outage), outage)
})
