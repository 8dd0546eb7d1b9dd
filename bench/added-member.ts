// Measures how long a new node takes to catch up and become a voter, and how adding and removing it affects client
// latency under a fixed load.
import type { BenchCluster } from './cluster.ts'
import { Connection } from './connection.ts'
import { PacedLoad } from './paced-load.ts'
import { seconds } from './pairs.ts'
import type { Gathering } from './report.ts'

const pairsPerSecond = 1000
const patienceMs = 300_000

export async function measureAddedMember(cluster: BenchCluster, gathering: Gathering): Promise<void> {
  const node = await cluster.startJoining()
  const load = new PacedLoad(cluster.nodes, pairsPerSecond)
  const operator = new Connection((await cluster.leader()).http)
  const ask = async (path: string, body: object): Promise<void> => {
    const answer = await operator.post(`/v1/cluster/members${path}`, JSON.stringify(body))
    if (answer.status !== 200) throw new Error(answer.body)
  }
  try {
    await seconds(3)
    load.look()
    await seconds(10)
    const before = load.look()
    const began = performance.now()
    await ask('', { id: node.id, address: node.address })
    while ((await operator.get('/v1/cluster')).body.includes('"learner":true')) {
      if (performance.now() - began > patienceMs) throw new Error(`${node.id} stays a learner`)
      await seconds(0.1)
    }
    const tookSeconds = (performance.now() - began) / 1000
    await ask(`/${node.id}/remove`, {})
    await seconds(1)
    const during = load.look()
    gathering.add(`a member is added and removed, ${pairsPerSecond} pairs/s at the others`, {
      'request to vote': [tookSeconds, 's'],
      'pair before, p99': [before.p99Ms, 'ms'],
      'pair meanwhile, p99': [during.p99Ms, 'ms'],
      'pair meanwhile, longest': [during.maxMs, 'ms'],
      'pairs that failed, before and meanwhile': [before.failed + during.failed, ''],
    })
  } finally {
    load.stop()
    operator.close()
    await cluster.end(node, 'SIGKILL')
  }
}
