// Tests thrifty replication: a busy leader batches entries for members that the quorum does not need, without delaying
// clients for long.
import t from 'tap'
import { defaultCompaction } from '../../../../src/node/checkpoints/compaction.ts'
import type { Machine } from '../machines/machine.ts'
import type { Script } from '../world/script.ts'
import { fixture, work } from './fixture.ts'

/** Creates a cluster in which A leads and has a busy client. C has a slightly higher latency than B. */
function busy() {
  const network = { delayMinMs: 0.1, delayMeanMs: 0, loss: 0, duplicate: 0, reorder: 0, backoff: false }
  const cluster = fixture({ network, writeMs: [0.3, 0.3], compaction: defaultCompaction })
  const { script, a, c } = cluster
  script.world.network.slow(a.id, c.id, 0.2)
  work(script, a, 50)
  return cluster
}

/** Counts each machine's disk writes while `during` runs. */
function writesOf(script: Script, machines: readonly Machine[], during: () => void) {
  const count = (machine: Machine) => script.replicaOf(machine).core.disk.writes
  const before = machines.map(count)
  during()
  return machines.map((machine, place) => count(machine) - (before[place] ?? 0))
}

function workMs(script: Script, node: Machine) {
  const before = script.now
  work(script, node, 10)
  return script.now - before
}

t.test('a member that the quorum does not need writes entries in batches, and soon has them all', async (t) => {
  const { script, a, b, c } = busy()
  const [ofB = 0, ofC = 0] = writesOf(script, [b, c], () => work(script, a, 50))
  t.equal(ofB, 100)
  t.ok(ofC < 40, `${ofC} writes`)
  script.advance(6)
  t.equal(script.replicaOf(c).core.raft.log.lastIndex, script.replicaOf(a).core.raft.log.lastIndex)
})

t.test(
  'when the member that the quorum uses falls silent, the other takes its place within milliseconds',
  async (t) => {
    const { script, a, b } = busy()
    const usualMs = workMs(script, a)
    script.isolate(b)
    const moreMs = workMs(script, a) - usualMs
    t.ok(moreMs < 15, `twenty calls took ${moreMs} ms more`)
  },
)

t.test('a member that has become the faster one is used for the quorum again', async (t) => {
  const { script, a, b, c } = busy()
  script.world.network.slow(a.id, b.id, 1.5)
  work(script, a, 20)
  const [ofB = 0, ofC = 0] = writesOf(script, [b, c], () => work(script, a, 50))
  t.equal(ofC, 100)
  t.ok(ofB < 40, `${ofB} writes`)
})

t.test('a member with clients of its own gets every entry at once', async (t) => {
  const { script, a, c } = busy()
  work(script, c, 1)
  script.advance(1)
  const [ofC = 0] = writesOf(script, [c], () => work(script, a, 20))
  t.ok(ofC >= 39, `${ofC} writes`)
})
