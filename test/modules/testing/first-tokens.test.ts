import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'

async function firstToken(time: 'real' | 'virtual'): Promise<number> {
  await using cluster = await TestCluster.start({ nodes: 1, time })
  await using lock = await cluster.client().acquire('x', { ttlMs: 600_000 })
  return lock.token
}

t.test('on real time, a cluster issues higher tokens than the one before it, even if Date is faked', async (t) => {
  const startedAt = Date.now()
  const first = await firstToken('real')
  t.ok(first >= 1000 * startedAt)
  t.capture(Date, 'now', () => 0)
  t.ok((await firstToken('real')) > first)
})

t.test('on virtual time, tokens are the same in every run', async (t) => {
  t.same([await firstToken('virtual'), await firstToken('virtual')], [1, 1])
})
