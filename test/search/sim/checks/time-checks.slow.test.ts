// Violates each rule of cluster time and of check-quorum by modifying the leader of a settled cluster.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asClusterTime, asIndex, asTerm } from '../../../../src/base/ids.ts'
import type { Leader, RaftState } from '../../../../src/raft/state.ts'
import { append } from '../../../../src/raft/log.ts'
import type { Machine } from '../machines/machine.ts'
import { Script } from '../world/script.ts'
import { TimeChecks } from './time-checks.ts'

interface Fixture {
  readonly script: Script
  readonly machine: Machine
  readonly raft: RaftState
  readonly role: Leader
  readonly checks: TimeChecks
  readonly look: () => void
  /** Advances virtual time and runs the checks after every event. */
  readonly pass: (ms: number) => void
}

/** A leader that has been checked since its term began. */
function fixture(isGood = true): Fixture {
  const script = new Script()
  const { machines } = script.world
  const checks = new TimeChecks(() => script.now, isGood)
  const lookAtAll = () => {
    for (const machine of machines) {
      const replica = machine.node?.replica ?? null
      if (replica !== null) checks.afterTurn(machine, replica.core.raft)
    }
  }
  const pass = (ms: number) => {
    script.world.run(script.now + ms, () => {
      lookAtAll()
      return false
    })
  }
  for (const machine of machines) machine.start()
  pass(3000)
  script.acquire(script.leader, { requestId: script.requestId() })
  pass(100)
  const machine = script.leader
  const { raft } = script.replicaOf(machine).core
  assert(raft.role.kind === 'leader', 'it leads')
  return { script, machine, raft, role: raft.role, checks, look: () => checks.afterTurn(machine, raft), pass }
}

/** Makes the leader append an entry whose timestamp is `ms` after that of its last entry. */
function stampLater({ raft }: Pick<Fixture, 'raft'>, ms: number): void {
  const { currentTerm: term, log } = raft
  const time = asClusterTime(log.lastTime + ms)
  append(log, [{ index: asIndex(log.lastIndex + 1), term, time, payload: new Uint8Array(0) }])
}

t.test('S5 a leader that keeps the rules passes', async (t) => {
  const { role, pass } = fixture()
  const before = role.clock.time
  pass(2000)
  t.ok(role.clock.time > before + 1900)
})

t.test('S5 cluster time that runs faster than real time is detected', async (t) => {
  const s = fixture()
  stampLater(s, 1000)
  t.throws(s.look, /^S5: n\d makes cluster time run [\d.]+ ms fast/)
})

t.test('S5 cluster time is not compared with real time if the clocks break their bound', async (t) => {
  const s = fixture(false)
  stampLater(s, 1000)
  s.look()
  t.pass('nobody objects')
})

t.test('S5 a new leader whose first timestamp is too far beyond its last entry is detected', async (t) => {
  const { raft, machine, checks } = fixture()
  // Simulates the next leader, which starts from the same log.
  const { window, spans } = raft.log
  const log = { ...raft.log, window: [...window], spans: [...spans] }
  const next: RaftState = { ...raft, currentTerm: asTerm(raft.currentTerm + 1), log }
  stampLater({ raft: next }, 1000)
  t.throws(() => checks.afterTurn(machine, next), /^S5: n\d makes cluster time run [\d.]+ ms fast/)
})

t.test('H5 a turn that advances cluster time by more than 200 ms is detected', async (t) => {
  const { role, look } = fixture()
  role.clock.time += 200
  look()
  role.clock.time += 201
  t.throws(look, /^H5: in one turn the time of n\d moved by 201 ms/)
})

t.test('H5 a turn of exactly 200 ms passes, even if the difference of the two times rounds up', async (t) => {
  const { role, look } = fixture()
  role.clock.time = 56.1
  look()
  role.clock.time += 200
  t.doesNotThrow(look)
})

t.test('H5 an entry more than 2 s beyond the last committed one is detected', async (t) => {
  const s = fixture(false)
  stampLater(s, 2000)
  s.look()
  stampLater(s, 1)
  t.throws(s.look, /^H5: n\d is 2001 ms ahead of what is committed/)
})

t.test('B51 a leader that has not heard from a quorum for too long is detected', async (t) => {
  const { raft, machine, look } = fixture()
  raft.now += 1400
  look()
  raft.now += 200
  t.throws(look, /^B51: n\d leads, and has heard 1 of 3/)
  const [peer] = raft.members.filter((member) => member !== machine.id)
  assert(peer !== undefined, 'it has peers')
  machine.heardAt.set(peer, raft.now)
  look()
})
