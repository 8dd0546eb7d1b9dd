// Histories in which a node must not act on what it last heard: its leadership has ended unnoticed, a response was meant for its
// previous process, or an earlier write completes.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import { decodeFrame } from '../../../../src/codec/frame.ts'
import { termAt } from '../../../../src/raft/log.ts'
import type { ApiResponse } from '../machines/api.ts'
import type { Machine } from '../machines/machine.ts'
import { Script, someLock } from '../world/script.ts'

function startTransfer(script: Script, to: Machine): void {
  const { process, node } = script.leader
  process?.arrive(() => node?.replica?.operators.transfer({ to: to.id, done: () => {} }))
}

/** Moves the leadership and grants the lock, while the former leader hears nothing from `silent`. Returns the token. */
function grantUnnoticed(script: Script, successor: Machine, silent: readonly Machine[]): number {
  for (const machine of silent) script.world.network.cut(machine.id, script.leader.id)
  startTransfer(script, successor)
  script.until(() => script.leader === successor, 'the successor leads')
  return script.hold(successor).token
}

function settled(members: 3 | 5): Script {
  const script = new Script({ members }).bootstrap()
  script.advance(2000)
  script.release(script.leader, script.hold(script.leader))
  script.until(() => script.isSettled, 'all members have the release')
  script.advance(5)
  return script
}

t.test('S6 a leader that was deposed within one heartbeat does not report a held lock as free', async (t) => {
  const script = settled(3)
  const deposed = script.leader
  t.equal(script.read(deposed), null, 'a quorum has just responded')
  const token = grantUnnoticed(script, script.follower, script.followers)
  const read = script.beginRead(deposed)
  script.advance(50)
  t.equal(read.token, 'waiting')
  script.heal()
  script.until(() => read.token !== 'waiting', 'a response')
  t.equal(read.token, token)
})

t.test('S6 a deposed leader does not list its outdated locks', async (t) => {
  const script = settled(3)
  const deposed = script.leader
  const token = grantUnnoticed(script, script.follower, script.followers)
  const responses: ApiResponse<'listLocks'>[] = []
  script.world.frontend.call(deposed.id, { operation: 'listLocks' }, { reply: (response) => responses.push(response) })
  script.advance(50)
  t.same(responses, [])
  script.heal()
  script.until(() => responses.length > 0, 'a response')
  t.match(responses, [{ kind: 'ok', body: { locks: [{ lock: someLock, holders: [{ token }] }] } }])
})

t.test('B71 the response to a read of the previous process confirms no read of the next', async (t) => {
  const script = settled(5)
  const { network, rareEvents } = script.world
  const deposed = script.leader
  const [reader, successor, witness, last] = script.followers
  assert(reader !== undefined && successor !== undefined && witness !== undefined && last !== undefined, 'five members')
  const majority = [successor, witness, last]
  script.isolate(reader, majority)
  for (const machine of majority) network.cut(machine.id, deposed.id)
  script.beginRead(reader)
  script.advance(20)
  const token = grantUnnoticed(script, successor, majority)

  reader.crash(false)
  reader.start()
  script.until(() => reader.node?.replica?.leader === deposed.id, 'the new process follows the deposed leader')
  script.advance(150)
  const read = script.beginRead(reader)
  script.advance(20)
  network.heal(witness.id, deposed.id)
  script.advance(50)
  t.equal(rareEvents.counts['responses to reads of an earlier process'], 1)
  t.equal(read.token, 'waiting')
  script.heal()
  script.until(() => read.token !== 'waiting', 'a response')
  t.equal(read.token, token)
})

t.test('C11 a vote request waits for the write of its term, not only for the write before it', async (t) => {
  const script = settled(3)
  const { leader, follower: candidate } = script
  const { raft } = script.replicaOf(candidate).core
  const term = raft.currentTerm
  candidate.disk.slow(400)
  for (const other of script.followers) if (other !== candidate) script.world.network.cut(leader.id, other.id)
  script.acquire(leader, { requestId: script.requestId() })
  script.until(() => raft.durability.inFlight.length > 0, 'only the candidate is writing an entry')
  leader.crash(false)
  for (const { id } of script.followers) script.world.network.reset(leader.id, id)
  script.heal()
  script.until(() => raft.currentTerm > term, 'it campaigns')
  t.ok(raft.durability.inFlight.length > 1, 'the write of the term waits behind that of the entry')
  script.until(() => raft.durability.inFlight.length === 1, 'the entry is durable')
  script.advance(20)
  const terms = script.followers.map(({ disk }) => disk.durable().hardState.currentTerm)
  t.same(terms, [term, term], 'no other member has heard of the new term')
})

t.test(
  '§5.4.2 a late append of a deposed leader can replace a copy of an entry that others have committed since',
  async (t) => {
    const script = settled(5)
    const { network } = script.world
    const first = script.leader
    const laggard = script.follower
    const logOf = (machine: Machine) => script.replicaOf(machine).core.raft.log
    const messageIn = (bytes: Uint8Array) => {
      const frame = decodeFrame(bytes)
      return frame.kind === 'raft' ? frame.message : null
    }

    // The first leader's entry reaches only the laggard. The others elect a rival, whose own entry reaches no node yet.
    const lateAppends: Uint8Array[] = []
    const isInMinority = (node: string) => node === first.id || node === laggard.id
    network.alter = (from, to, bytes) => {
      const message = messageIn(bytes)
      const isOfRival = message?.kind === 'appendEntries' && !isInMinority(from)
      if (isOfRival && to === laggard.id) lateAppends.push(bytes.slice())
      return isOfRival || (message !== null && isInMinority(from) !== isInMinority(to)) ? [] : [bytes]
    }
    const index = asIndex(logOf(first).lastIndex + 1)
    script.acquire(first, { requestId: script.requestId() })
    script.until(() => lateAppends.length > 0, 'the rival is elected')
    const rival = script.leader
    t.equal(termAt(logOf(laggard), index), termAt(logOf(first), index))

    // The first leader is elected again, and commits its entry without the laggard and the rival.
    const isAway = (node: string) => node === rival.id || node === laggard.id
    network.alter = (from, to, bytes) => (messageIn(bytes) !== null && (isAway(from) || isAway(to)) ? [] : [bytes])
    script.until(() => script.holder() !== null, 'the entry is committed')
    const token = script.holder()

    const separate = network.alter
    network.alter = (from, to, bytes) => [
      ...(from === rival.id && to === laggard.id ? lateAppends.splice(0) : []),
      ...separate(from, to, bytes),
    ]
    const termOnDisk = () => laggard.disk.durable().entryAt(index)?.term
    script.until(() => termOnDisk() === termAt(logOf(rival), index), "the rival's entry replaces the laggard's copy")

    network.alter = (_from, _to, bytes) => [bytes]
    script.until(() => script.isSettled, 'all nodes follow the first leader')
    t.equal(script.read(laggard), token)
  },
)
