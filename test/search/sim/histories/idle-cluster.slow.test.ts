// Tests the CPU and network cost of an idle cluster. Most clusters are idle for hours every night.
import t from 'tap'
import type { NodeId } from '../../../../src/base/ids.ts'
import { Script } from '../world/script.ts'
import { fixture } from './fixture.ts'

const seconds = 20

/** Counts the turns of each node from now on. */
function countTurns({ world: { trace } }: Script): ReadonlyMap<NodeId, number> {
  const turns = new Map<NodeId, number>()
  const turn = trace.turn.bind(trace)
  trace.turn = (machine) => {
    turns.set(machine, (turns.get(machine) ?? 0) + 1)
    turn(machine)
  }
  return turns
}

t.test('idle nodes wake up for heartbeats, link keep-alives and health reports, and for little else', async (t) => {
  const script = new Script().bootstrap()
  const { network } = script.world
  const turns = countTurns(script)
  const sentBefore = network.sent
  script.advance(seconds * 1000)
  const heartbeats = 1000 / 75
  const ticksOfLinks = 2
  for (const { id } of script.followers) {
    const perSecond = (turns.get(id) ?? 0) / seconds
    t.ok(perSecond <= heartbeats + ticksOfLinks + 5, `${id}: ${perSecond} turns a second`)
  }
  const healthReports = 6 * 2
  const messages = (network.sent - sentBefore) / seconds
  t.ok(messages <= 4 * heartbeats + 12 * ticksOfLinks + healthReports + 1, `${messages} messages a second`)
})

t.test('a renewal that cannot be forwarded does not keep its node awake', async (t) => {
  const { script, a, b } = fixture()
  const { session } = script.openSession(b, 60_000)
  script.world.network.reset(a.id, b.id)
  script.advance(2)
  script.isolate(b)
  script.renew(b, session)
  const turns = countTurns(script)
  script.advance(200)
  t.equal(script.replicaOf(b).leader, a.id, 'the leader is still known')
  t.equal(b.node?.peers.isConnected(a.id), false, 'but there is no link to it')
  t.ok((turns.get(b.id) ?? 0) <= 10, `${turns.get(b.id)} turns`)
})
