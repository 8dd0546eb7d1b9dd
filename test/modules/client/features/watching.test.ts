// Tests watches and leader values through the client.
import t from 'tap'
import type { WatchEvent } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

function collect<Item>(items: AsyncIterable<Item>) {
  const seen: Item[] = []
  const ended = (async () => {
    for await (const item of items) seen.push(item)
  })()
  return { seen, ended }
}

const changesIn = (events: readonly WatchEvent[]) =>
  events.flatMap((event) =>
    event.type === 'synced' ? [] : 'lock' in event ? `${event.type} ${event.lock}` : event.type,
  )

t.test(
  'a watch gets every event once, whichever node crashes or is cut off, and after a partition of its own',
  async (t) => {
    await using cluster = await TestCluster.start({ time: 'virtual' })
    const worker = cluster.client({ onTrouble: () => {} })
    const watcher = cluster.client({ onTrouble: () => {} })
    const { seen, ended } = collect(watcher.watch({ prefix: 'a+b c/' }))
    const expected = ['reset']
    const work = async (name: string): Promise<void> => {
      await cluster.until(worker.withLock(`a+b c/${name}`, () => {}))
      expected.push(`granted a+b c/${name}`, `released a+b c/${name}`)
      await cluster.advance(15_000)
    }
    await cluster.advance(1)
    for (const node of ['n1', 'n2', 'n3']) {
      const partition = cluster.partition([node])
      await work(node)
      t.same(changesIn(seen), expected)
      await partition.heal()
      await cluster.failover({ how: 'crash' })
    }
    const partition = cluster.partition([watcher])
    await work('unseen')
    await cluster.advance(30_000)
    t.same(changesIn(seen), expected.slice(0, -2))
    await partition.heal()
    await cluster.advance(5000)
    t.same(changesIn(seen), expected)
    await watcher.close()
    await ended
  },
)

t.test('an observer sees each leader and each value, and no vacancy if a candidate was waiting', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const { seen } = collect(cluster.client().observe('boss'))
  await cluster.advance(1)
  const first = cluster.client().elect('boss', { value: 'a' })
  await first.elected()
  const second = cluster.client().elect('boss', { value: 'x' })
  await t.rejects(second.proclaim('y'), { code: 'lock_lost' })
  await t.rejects(first.proclaim('b'.repeat(5000)), { code: 'invalid_option' })
  await Promise.all([first.proclaim('b'), first.proclaim('c')])
  await cluster.advance(1)
  await cluster.loseLock('boss')
  await cluster.advance(1000)
  await second.resign()
  await first.elected()
  await first.resign()
  await cluster.advance(1)
  t.same(
    seen.map((leader) => leader && leader.value),
    [null, 'a', 'b', 'c', 'x', 'c', null],
  )
})

t.test('an election has no leader while its lock is in cooldown', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client({ owner: 'me' })
  const { seen } = collect(client.observe('boss'))
  await cluster.advance(1)
  await client.withLock('boss', { minHoldMs: 2000 }, () => {})
  t.equal(await client.leader('boss'), null)
  await cluster.advance(5000)
  t.same(
    seen.map((leader) => leader && leader.owner),
    [null, 'me', null],
  )
})

t.test('a client that adopts a lock can proclaim after the values of the previous process', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  const lock = await cluster.client().acquire('x')
  for (const value of [1, 2, 3]) await lock.proclaim({ value })
  const adopted = await client.adopt('x', lock.token)
  await adopted.proclaim({ value: 4 })
  t.match(await client.leader('x'), { value: 4 })
  await adopted.release()
  await t.rejects(lock.proclaim({ value: 5 }), { code: 'lock_lost' })
  t.ok(lock.signal.aborted)
})

t.test(
  'a watch ends with its loop, its signal or its client, and a later one resumes after its last event',
  async (t) => {
    await using cluster = await TestCluster.start({ nodes: 1 })
    const client = cluster.client()
    let after: string | null = null
    for await (const event of client.watch('x')) if ((after = event.id) !== null) break
    await client.withLock('x', () => {})
    const stop = new AbortController()
    const later = client.watch('x', { after, signal: stop.signal })
    t.match(await later.next(), { value: { type: 'granted' } })
    stop.abort()
    t.match(await later.next(), { done: true })

    await t.rejects(client.watch('x', { after: 'other.1.0' }).next(), {
      code: 'invalid_request',
      message: /another cluster/,
    })
    for (const watched of ['', { prefix: '\n' }, JSON.parse('{}'), JSON.parse('null')])
      t.throws(() => client.watch(watched), { code: 'invalid_option' })
    for await (const _ of client.watch({ prefix: '' })) await client.close()
    t.throws(() => client.observe('x'), { code: 'closed' })
  },
)

t.test('a proclaim that is queued behind another honors its own timeout and signal', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  const lock = await client.acquire('x', { ttlMs: 60_000 })
  const cut = cluster.partition([client])
  const giveUp = new AbortController()
  const ended: string[] = []
  const note = ({ code }: { code: string }): void => void ended.push(code)
  const first = lock.proclaim({ value: 1 }, { timeoutMs: 15_000 })
  void lock.proclaim({ value: 2 }, { timeoutMs: 500 }).catch(note)
  void lock.proclaim({ value: 3 }, { signal: giveUp.signal }).catch(note)
  const last = lock.proclaim({ value: 4 }, { timeoutMs: 15_000 })
  await cluster.advance(500)
  giveUp.abort()
  await cluster.advance(0)
  t.same(ended, ['unreachable', 'aborted'])
  await cut.heal()
  await cluster.until(Promise.all([first, last]))
  t.match(await client.leader('x'), { value: 4 })
})
