// Records client histories against real processes while the leader is killed and paused, and verifies them with the
// checker in test/search/chaos.
import t from 'tap'
import { BareClient } from '../../search/chaos/clients/bare-client.ts'
import type { TimedRecord } from '../../search/chaos/clients/records.ts'
import { instant } from '../../search/chaos/clients/instant.ts'
import { checkHistory } from '../../search/chaos/check-history.ts'
import { createRandom } from '../../support/random.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

/** How many locks are granted before the first fault, and after each. */
const grantsPerStep = 40

t.test('S1 S2 S3 S6 a random run with kills and pauses violates no guarantee', async (t) => {
  const cluster = await ProcessCluster.start(t, 3)
  const random = createRandom(1)
  const told: TimedRecord[] = []
  let grants = 0
  let isOver = false
  const endpoints = cluster.nodes.map(({ url }) => url)
  const clients = Array.from({ length: 8 }, (_, number) => {
    const name = `client-${number}`
    return new BareClient({
      ...{ name, endpoints, locks: ['x', 'y', 'z'], random: random.fork(name) },
      tell: (record) => {
        if (record.kind === 'granted') grants++
        told.push({ ...record, client: name, at: instant() })
      },
    })
  })
  const working = clients.map((client) => client.work(() => isOver))
  const progress = (goal = grants + grantsPerStep) => until(`${goal} locks were granted`, async () => grants >= goal)
  try {
    await progress()
    const killed = await cluster.leader()
    await killed.kill()
    killed.start()
    await Promise.all([killed.ready(), progress()])

    const paused = await cluster.leader()
    paused.signal('SIGSTOP')
    // Wait until the other nodes have elected a leader.
    await cluster.leader()
    paused.signal('SIGCONT')
    await progress()
  } finally {
    isOver = true
  }
  await Promise.all(working)
  t.same(checkHistory(told), [])
})
