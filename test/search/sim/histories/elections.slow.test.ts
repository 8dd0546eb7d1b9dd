// Tests elections: healthy leaders are not deposed, failed leaders are replaced in time (H33-H35), and acknowledged
// data survives a power loss of the whole cluster (S3).
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asLockName } from '../../../../src/base/ids.ts'
import { outcomeOf, Script } from '../world/script.ts'

function termOf(script: Script): number {
  return script.replicaOf(script.leader).core.raft.currentTerm
}

t.test('H33 a killed leader is replaced in a fraction of the election timeout', async (t) => {
  for (let trial = 0; trial < 10; trial++) {
    const script = new Script({ members: trial % 2 === 0 ? 3 : 5 }, `trial ${trial}`).bootstrap()
    script.advance(100 + 17 * trial)
    const old = script.leader
    old.crash(false)
    const since = script.now
    script.until(() => script.world.leader !== null && script.world.leader !== old, 'another leads')
    t.ok(script.now - since < 300, `after ${script.now - since} ms`)
  }
})

t.test("H33 a follower that learns of the leader's death a little later does not cost a whole timeout", async (t) => {
  for (let trial = 0; trial < 10; trial++) {
    const script = new Script({}, `trial ${trial}`).bootstrap()
    const old = script.leader
    const [, late] = script.followers
    assert(late !== undefined, 'two followers')
    script.world.network.slow(old.id, late.id, 70)
    script.advance(300)
    old.crash(false)
    const since = script.now
    script.until(() => script.world.leader !== null && script.world.leader !== old, 'another leads')
    t.ok(script.now - since < 450, `after ${script.now - since} ms`)
  }
})

t.test('H34 a middlebox that resets the links of a healthy leader does not depose it', async (t) => {
  const script = new Script().bootstrap()
  const { leader, world } = script
  const term = termOf(script)
  for (let count = 0; count < 20; count++) {
    script.advance(700)
    for (const other of script.followers) world.network.reset(leader.id, other.id)
  }
  script.advance(1000)
  t.equal(script.leader, leader)
  t.equal(termOf(script), term)
})

t.test('H34 resets of the links between followers, and truncated frames, do not depose the leader', async (t) => {
  const script = new Script().bootstrap()
  const { leader, world, followers } = script
  const term = termOf(script)
  const [b, c] = followers
  assert(b !== undefined && c !== undefined, 'two followers')
  for (let count = 0; count < 10; count++) {
    script.advance(700)
    world.network.reset(b.id, c.id)
    for (const other of followers) world.network.breakOff(leader.id, other.id)
    for (const other of followers) world.network.breakOff(other.id, leader.id)
  }
  script.advance(1000)
  t.equal(script.leader, leader)
  t.equal(termOf(script), term)
})

t.test('H35 when the disks of all members stall, the leader stays, and work resumes when they recover', async (t) => {
  const script = new Script().bootstrap()
  const { leader, world } = script
  const term = termOf(script)
  for (const { disk } of world.machines) disk.stall()
  const call = script.acquire(leader, { requestId: script.requestId() })
  script.advance(12_000)
  t.equal(script.world.leader, leader)
  t.equal(termOf(script), term, 'nobody campaigned')
  for (const { disk } of world.machines) disk.resume()
  script.advance(1000)
  t.equal(outcomeOf(call), 'granted')
})

t.test(
  'a member that stalled reads the heartbeats that arrived meanwhile before it times out its leader',
  async (t) => {
    const script = new Script().bootstrap()
    const { follower } = script
    script.advance(100)
    // The pause begins after the poll phase, so the node's next turn has not yet read the frames that arrive meanwhile.
    follower.process?.arrive(() => {
      script.replicaOf(follower).read({ ready: () => {}, noLeader: () => {} })
      follower.process?.pauseUntil(script.now + 1500)
    })
    const since = script.now
    script.advance(1499)
    const roles = new Set<string>()
    // Turns are 20 microseconds apart here.
    while (script.now < since + 1502) {
      script.advance(0.01)
      const { raft } = script.replicaOf(follower).core
      roles.add(raft.role.kind === 'follower' && raft.role.leader !== null ? 'follows' : 'is alone')
    }
    t.same([...roles], ['follows'])
  },
)

t.test('a partitioned leader reports no success, and the other members continue', async (t) => {
  const script = new Script().bootstrap()
  const old = script.leader
  script.isolate(old)
  const call = script.acquire(old, { requestId: script.requestId(), waitMs: 0 })
  script.until(
    () => script.world.machines.some((machine) => machine !== old && machine.node?.replica?.leader === machine.id),
    'another leads',
  )
  const other = script.leader
  t.not(other, old)
  const granted = script.hold(other)
  script.advance(10_000)
  t.match(outcomeOf(call), /noLeader|unknown/)
  script.heal()
  // Abandoned commands are not resent. The node's next command makes the log skip them.
  script.openSession(old, 20_000)
  script.until(() => script.isSettled, 'the old leader follows')
  t.equal(script.holder(), granted.token)
  t.equal(script.read(old), granted.token, 'and shows what the others granted')
})

t.test('S3 everything acknowledged survives a simultaneous power cut of all members', async (t) => {
  const script = new Script().bootstrap()
  const { session } = script.openSession(script.leader, 20_000)
  const granted = script.hold(script.follower, { session })
  const released = script.hold(script.follower, { session, lock: asLockName('another'), waitMs: 0 })
  script.release(script.leader, released)
  const time = script.clusterTime
  for (const machine of script.world.machines) machine.crash(true)
  script.advance(60_000)
  for (const machine of script.world.machines) machine.start()
  script.until(() => script.world.leader !== null && script.isSettled, 'they are back')
  t.equal(script.holder(), granted.token)
  t.equal(script.holder(asLockName('another')), null)
  t.ok(script.clusterTime - time < 2000, 'cluster time continues where it stopped')
  t.equal(script.read(script.follower), granted.token)
})

t.test('a cluster of three works without one member, but not without two', async (t) => {
  const script = new Script().bootstrap()
  const [first, second] = script.followers
  assert(first !== undefined && second !== undefined, 'two followers')
  first.crash(true)
  const granted = script.hold(script.leader)
  second.crash(true)
  const call = script.send(script.leader, { kind: 'release', lock: granted.lock, token: granted.token, session: null })
  script.advance(10_000)
  t.match(outcomeOf(call), /unknown|noLeader/)
  t.equal(script.holder(), granted.token)
  first.start()
  script.until(() => script.world.leader !== null && script.isSettled, 'a majority is back')
  t.equal(script.release(script.leader, granted).kind, 'outcome')
})
