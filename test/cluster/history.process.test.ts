// Records client histories against real processes while members are killed and paused, and verifies them with the
// checker in test/chaos.
import t from 'tap'
import { BareClient } from '../chaos/clients/bare-client.ts'
import type { TimedRecord } from '../chaos/clients/records.ts'
import { instant } from '../chaos/clients/instant.ts'
import { checkHistory } from '../chaos/check-history.ts'
import { createRandom } from '../support/random.ts'
import type { Random } from '../support/random.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'

/** The run continues until all these minimums are reached, however slow the machine is. */
const atLeast = { ms: 8000, grants: 100, faults: 2 }

t.test('S1 S2 S3 S6 a random run with kills and pauses violates no guarantee', async (t) => {
  const cluster = await ProcessCluster.start(t, 3)
  const random = createRandom(Math.random())
  const told: TimedRecord[] = []
  const endAt = instant() + atLeast.ms
  let [grants, faults] = [0, 0]
  const isOver = (): boolean => grants >= atLeast.grants && faults >= atLeast.faults && instant() >= endAt
  const endpoints = cluster.nodes.map(({ url }) => url)
  const clients = Array.from({ length: 16 }, (_, number) => {
    const name = `client-${number}`
    return new BareClient({
      ...{ name, endpoints, locks: ['u', 'v', 'w', 'x', 'y', 'z'], random: random.fork(name) },
      tell: (record) => {
        if (record.kind === 'granted') grants++
        told.push({ ...record, client: name, at: instant() })
      },
    })
  })
  const working = clients.map((client) => client.work(isOver))
  for (; !isOver(); faults++) await disturb(cluster, { random, isLeader: faults % 2 === 0 })
  await Promise.all(working)
  t.same(checkHistory(told), [])
  t.comment(`${grants} grants, ${faults} faults`)
})

/** Kills or pauses a node, and waits until it is ready again. */
async function disturb(
  cluster: ProcessCluster,
  { random, isLeader }: { readonly random: Random; readonly isLeader: boolean },
): Promise<void> {
  const node = isLeader ? await cluster.leader() : random.pick(cluster.nodes)
  if (random.chance(0.7)) {
    await node.kill()
    node.start()
  } else {
    node.signal('SIGSTOP')
    await new Promise((resolve) => setTimeout(resolve, 1000))
    node.signal('SIGCONT')
  }
  await node.ready()
}
