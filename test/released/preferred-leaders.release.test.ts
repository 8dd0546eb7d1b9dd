// `--preferred-leaders` beside a node of 0.7.0, which lacks the option and runs its own code in the simulated cluster.
import t from 'tap'
import { asNodeId } from '../../src/base/ids.ts'
import { fileOf, releaseOf } from './builds.ts'
import { SlowCluster } from '../sim/liveness/cluster.ts'
import { transfersOf } from '../sim/liveness/preferences.ts'

t.setTimeout(600_000)

const { Member } = await import(fileOf(releaseOf('0.7.0'), 'testing/member.js'))
const n1 = asNodeId('n1')
const n3 = asNodeId('n3')

for (const [title, overrides, targets] of [
  ['a preferred node of 0.7.0 does not take over', [{ Member }, {}, {}], []],
  ['a preferred node takes over beside a follower of 0.7.0', [{}, { Member }, {}], [n1]],
  ['a leader of 0.7.0 stays', [{}, {}, { Member }], []],
] as const)
  t.test(`L3 ${title}`, async (t) => {
    const cluster = await SlowCluster.start({ nodes: 3, seed: 1, preferredLeaders: [n1], overrides })
    t.teardown(() => cluster.stop())
    await cluster.finish(cluster.http(n3, '/v1/cluster/transfer', { to: n3 }))
    const { term } = cluster
    const lock = await cluster.finish(cluster.client().acquire('held', { ttlMs: 5000 }))
    await cluster.time.advance(30_000)
    t.same(
      transfersOf(cluster).map(({ to }) => to),
      targets,
    )
    t.same([cluster.leader, cluster.term], [targets[0] ?? n3, term + targets.length])
    t.notOk(lock.signal.aborted)
    for (const id of cluster.ids) {
      const response = await cluster.finish(cluster.http(id, `/v1/cluster/members/${id}/can-stop`))
      t.match(response, { status: 200 }, `${id} understands the statuses of the others`)
    }
  })
