// Tests the messages that a cut holds for longer than their link lasts.
import t from 'tap'
import { decodeFrame } from '../../../../src/codec/frame.ts'
import { Script } from '../world/script.ts'
import type { Machine } from './machine.ts'

const network = { delayMinMs: 1, delayMeanMs: 0, loss: 0, duplicate: 0, reorder: 0, backoff: false, holdsFrames: true }

/** A cluster in which a cut has held the leader's heartbeats to a follower. */
function withHeldHeartbeats(): { script: Script; leader: Machine; follower: Machine } {
  const script = new Script({ network }).bootstrap()
  const { leader, follower } = script
  script.world.network.cut(leader.id, follower.id)
  script.advance(300)
  return { script, leader, follower }
}

function healAndDeliver(script: Script): readonly string[] {
  script.heal()
  script.advance(2000)
  return script.world.network.deliverHeld().map(({ bytes }) => decodeFrame(bytes).kind)
}

t.test('held messages reach a restarted receiver once, on its new link', async (t) => {
  const { script, follower } = withHeldHeartbeats()
  t.same(script.world.network.deliverHeld(), [], 'they wait for the healing')
  follower.crash(false)
  follower.start()
  const kinds = healAndDeliver(script)
  t.same(new Set(kinds), new Set(['raft']))
  const arrivedBefore = script.world.network.arrived
  script.advance(1.5)
  t.ok(script.world.network.arrived - arrivedBefore >= kinds.length)
  t.same(script.world.network.deliverHeld(), [])
})

t.test('a link that survives its cut delivers the messages itself, so they do not arrive again', async (t) => {
  const { script, leader, follower } = withHeldHeartbeats()
  script.heal()
  script.advance(10)
  script.world.network.reset(leader.id, follower.id)
  t.same(healAndDeliver(script), [])
})

t.test('held messages end with the process that sent them', async (t) => {
  const { script, leader, follower } = withHeldHeartbeats()
  script.world.network.reset(leader.id, follower.id)
  leader.crash(false)
  leader.start()
  t.same(healAndDeliver(script), [])
})
