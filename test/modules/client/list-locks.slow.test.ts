import t from 'tap'
import type { LockSummary } from '../../../src/client/index.ts'
import { startWorld } from '../../support/client/client-world.ts'

async function namesIn(locks: AsyncIterable<LockSummary>): Promise<string[]> {
  const names: string[] = []
  for await (const { lock } of locks) names.push(lock)
  return names
}

/** One more than fits on a page. */
const many = Array.from({ length: 1001 }, (_, index) => `many/${String(index).padStart(4, '0')}`)

t.test('listLocks() yields the locks with a prefix in order, with their holders and queue lengths', async (t) => {
  const { client, other, queued } = await startWorld(t)
  for (const name of ['a&b +/2', 'a&b +/1', 'a&b', 'z']) await client.acquire(name)
  await (await client.acquire('a&b +/released')).release()
  other()
    .acquire('a&b +/1')
    .catch(() => {})
  await queued('a&b +/1', 1)
  t.same(await namesIn(client.listLocks('a&b +/')), ['a&b +/1', 'a&b +/2'])
  t.same(await namesIn(client.listLocks()), ['a&b', 'a&b +/1', 'a&b +/2', 'z'])
  t.same(await namesIn(client.listLocks('.')), [])
  t.match((await client.listLocks('a&b +/').next()).value, { holders: [{ owner: 'tester' }], queueLength: 1 })
  await t.rejects(namesIn(client.listLocks(Object({ prefix: 'a' }))), { message: /^prefix: must be a string/ })
})

t.test('listLocks() fetches pages on demand, and throws instead of ending early', async (t) => {
  const { client, sent } = await startWorld(t)
  await client.acquire('other')
  for (let from = 0; from < many.length; from += 64) await client.acquireAll(many.slice(from, from + 64))
  t.same(await namesIn(client.listLocks('many/')), many)

  const abort = new AbortController()
  const aborted = client.listLocks('many/', { signal: abort.signal })
  const closed = client.listLocks('many/')
  const before = sent.length
  await Promise.all([aborted.next(), closed.next()])
  t.equal(sent.length - before, 2, 'each has fetched one page')
  abort.abort()
  await t.rejects(namesIn(aborted), { code: 'aborted' })
  await client.close()
  await t.rejects(namesIn(closed), { code: 'closed' })
})
