// Splits the leader off a local cluster of three nodes, and checks that only the majority grants locks.
import type { Test } from 'tap'
import { call, callCluster, lockUrl, tokenIn } from './http-client.ts'
import { until } from './process-cluster.ts'

interface SplittableCluster {
  url(node: number): string
  /** Runs `split`, `heal` or `status`, and resolves to its output. */
  run(...words: string[]): Promise<string>
}

export async function splitOffLeader(t: Test, { url, run }: SplittableCluster): Promise<void> {
  const acquire = (node: number, lock: string) =>
    callCluster(lockUrl(url(node), lock, 'acquire'), { body: { ttlMs: 600_000 } })
  const before = tokenIn(await acquire(1, 'before'))
  const leader = await until('n1 knows the leader', async () => {
    const { body } = await call(`${url(1)}/v1/cluster`, { method: 'GET' })
    return typeof body['leader'] === 'string' && Number(body['leader'].slice(1))
  })
  const follower = (leader % 3) + 1

  const description = `The network is split into {n${leader}} and`
  t.match(await run('split', String(leader)), description)
  const [minority, majority] = await Promise.all([
    call(lockUrl(url(leader), 'minority', 'acquire'), { body: {} }),
    acquire(follower, 'majority'),
  ])
  t.equal(minority.status, 503, 'the minority grants nothing')
  t.ok(tokenIn(majority) > before, 'the majority grants')
  t.match(await run('status'), description)

  await run('heal')
  t.equal((await acquire(leader, 'majority')).status, 423, 'the former leader learns of the grant')
  t.notMatch(await run('status'), 'is split')
}
