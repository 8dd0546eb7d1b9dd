// Tests the Raft invariant checks. Each invariant is violated in a settled cluster by changing a member's memory or
// disk, or by forging its messages. The unchanged cluster must pass.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asDiskId, asIndex, asWriteNumber, asTerm } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { Message, VoterProof } from '../../../../src/raft/message.ts'
import { append, startAt } from '../../../../src/raft/log.ts'
import { becomeLeader } from '../../../../src/raft/roles.ts'
import { createRaft } from '../../../../src/raft/start.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import type { Machine } from '../machines/machine.ts'
import { Script } from '../world/script.ts'
import { RaftChecks } from './raft-checks.ts'
import { updateMembers } from '../../../../src/raft/voter-disks.ts'

interface Fixture {
  readonly script: Script
  readonly checks: RaftChecks
  /** The leader and the two others. */
  readonly a: Machine
  readonly b: Machine
  readonly c: Machine
  readonly committed: Entry[]
}

/** Creates a settled cluster, and checks that have seen each member once. */
function fixture(): Fixture {
  const script = new Script().bootstrap()
  script.hold(script.leader)
  script.until(() => script.isSettled, 'all have applied it')
  const committed: Entry[] = []
  const { machines } = script.world
  const checks = new RaftChecks(machines, (entry) => committed.push(entry))
  for (const machine of machines) checks.afterTurn(machine)
  const [b, c] = script.followers
  assert(b !== undefined && c !== undefined, 'two follow')
  return { script, checks, a: script.leader, b, c, committed }
}

function raftOf({ node }: Machine): RaftState {
  const raft = node?.replica?.core.raft
  assert(raft !== undefined, 'it is a member')
  return raft
}

/** Forces `machine` to become the leader of `term` with an empty log. */
function leadWithEmptyLog(machine: Machine, term: number): void {
  const raft = raftOf(machine)
  const { self, options, random, now, diskId, configuration } = raft
  const hardState = { currentTerm: asTerm(term), votedFor: self }
  const start = { index: asIndex(0), term: asTerm(0), time: raft.log.lastTime }
  const empty = { start, lastIndex: asIndex(0), lastTime: start.time, spans: [], notes: [] }
  const identity = { diskId, configuration, voterSince: asIndex(0), hasState: true, applied: asIndex(0) }
  Object.assign(raft, createRaft({ self, options, random, now, ...identity, stored: { ...empty, hardState } }))
  becomeLeader(raft, [])
}

/** Makes the leader append an entry that no other member has. */
function proposeAlone(machine: Machine): RaftState {
  const raft = raftOf(machine)
  const { core } = machine.node?.replica ?? {}
  core?.step({ kind: 'propose', payload: new Uint8Array(3), note: null, exempt: true, now: raft.now })
  return raft
}

function proofOf({ disk }: Machine): VoterProof | null {
  const { meta } = disk.durable()
  return meta === null ? null : { disk: meta.diskId, since: asIndex(0) }
}

function sends(from: Machine, to: NodeId, checks: RaftChecks, message: Message, voter = proofOf(from)): () => void {
  return () => checks.sent(from, to, { voter, message })
}

function freshDisk(): MemoryDisk {
  return new MemoryDisk({ schedule: () => {}, random: () => 0 })
}

t.test('a settled cluster passes, and each committed entry is reported once and in order', async (t) => {
  const { checks, committed, script } = fixture()
  for (const machine of script.world.machines) checks.afterTurn(machine)
  t.strictSame(
    committed.map(({ index }) => index),
    committed.map((_, position) => position + 1),
  )
  t.equal(checks.lastCommitted, script.world.raftChecks.lastCommitted)
})

t.test('1 two leaders of one term are detected', async (t) => {
  const { checks, a, b } = fixture()
  leadWithEmptyLog(b, raftOf(a).currentTerm)
  t.throws(() => checks.afterTurn(b), new RegExp(`^1: ${a.id} and ${b.id} lead term`))
})

t.test('2 a leader that drops an entry of its own log is detected', async (t) => {
  const { checks, a } = fixture()
  const { log, durability, role } = proposeAlone(a)
  checks.afterTurn(a)
  const last = log.window.pop()
  const before = log.window.at(-1)
  assert(last !== undefined && before !== undefined && role.kind === 'leader', 'it leads, with entries in memory')
  Object.assign(log, { lastIndex: before.index, lastTime: before.time })
  log.windowBytes -= role.uncommittedBytes
  role.uncommittedBytes = 0
  durability.unsynced.length = 0
  t.throws(() => checks.afterTurn(a), /^2: n\d leads term \d+ and drops entry \d+ of its own log/)
})

t.test('3 two different entries with the same index and term are detected', async (t) => {
  const { checks, a, b, committed } = fixture()
  const entry = committed[0]
  assert(entry !== undefined, 'there is an entry')
  const batch = { meta: null, hardState: null, truncateFrom: null, trimTo: null, installed: null, peers: null }
  checks.written(a, { ...batch, entries: [entry] })
  checks.written(b, { ...batch, entries: [{ ...entry }] })
  const other = { ...entry, payload: Uint8Array.of(1, 2, 3) }
  t.throws(() => checks.written(b, { ...batch, entries: [other] }), /^3: entry 1 \d+ differs between members/)
})

t.test('3 an entry after a gap, or after another term than on other disks, is detected', async (t) => {
  const { checks, a, b, committed } = fixture()
  const entry = committed.at(-1)
  assert(entry !== undefined, 'there is an entry')
  const batch = { meta: null, hardState: null, truncateFrom: null, trimTo: null, installed: null, peers: null }
  checks.written(a, { ...batch, entries: [entry] })
  b.disk = new MemoryDisk({ schedule: () => {}, random: () => 0, firstIndex: entry.index })
  t.throws(() => checks.written(b, { ...batch, entries: [entry] }), /^3: entry \d+ \d+ follows different terms/)
  const index = asIndex(entry.index + 2)
  t.throws(
    () => checks.written(a, { ...batch, entries: [{ ...entry, index }] }),
    /^3: n\d writes entry \d+ behind a hole/,
  )
})

t.test('3 an entry whose predecessors were replaced by a snapshot needs none', async (t) => {
  const { checks, b, committed } = fixture()
  const entry = committed.at(-1)
  assert(entry !== undefined, 'there is an entry')
  startAt(raftOf(b).log, entry.index)
  const batch = { meta: null, hardState: null, truncateFrom: null, trimTo: null, installed: null, peers: null }
  t.doesNotThrow(() => checks.written(b, { ...batch, entries: [entry] }))
})

t.test('4 a leader that lacks a committed entry is detected', async (t) => {
  const { checks, a, b } = fixture()
  leadWithEmptyLog(b, raftOf(a).currentTerm + 1)
  t.throws(() => checks.afterTurn(b), new RegExp(`^4: ${b.id} leads term \\d+ without committed entry`))
})

t.test('5 an entry that is applied but not in the log is detected', async (t) => {
  const { script, a } = fixture()
  const raft = raftOf(a)
  const fresh = new RaftChecks(script.world.machines, () => {})
  a.disk = freshDisk()
  raft.log.window.splice(0)
  raft.log.windowBytes = 0
  t.throws(() => fresh.afterTurn(a), /^5: n\d applied entry 1, which it does not have/)
})

t.test('5 an entry that is applied before its predecessor is detected', async (t) => {
  const { script, a } = fixture()
  const fresh = new RaftChecks(script.world.machines, () => {})
  Object.assign(raftOf(a).log, { start: { index: asIndex(1), term: raftOf(a).currentTerm } })
  raftOf(a).log.spans.splice(0, 1, { term: raftOf(a).currentTerm, firstIndex: asIndex(2) })
  raftOf(a).log.window.splice(0)
  raftOf(a).log.windowBytes = 0
  updateMembers(raftOf(a))
  t.throws(() => fresh.afterTurn(a), /^5: n\d applied entry 2 with a gap/)
})

t.test('6 an entry that is committed on a minority of disks is detected', async (t) => {
  const { checks, a } = fixture()
  const raft = proposeAlone(a)
  checks.afterTurn(a)
  raft.commitIndex = raft.log.lastIndex
  if (raft.role.kind === 'leader') raft.role.uncommittedBytes = 0
  t.throws(() => checks.afterTurn(a), /^6: entry \d+ is committed on 0 disks/)
})

t.test(
  'H28, 6 an acknowledgment is accepted only from the current disk, and only while that disk is a voter',
  async (t) => {
    const { script, checks, a, b, c } = fixture()
    for (const other of [b, c]) script.world.network.cut(other.id, a.id)
    const raft = proposeAlone(a)
    script.advance(100)
    checks.afterTurn(a)
    const message: Message = {
      kind: 'appendAccepted',
      term: raft.currentTerm,
      round: 1,
      matchIndex: raft.log.lastIndex,
    }
    t.throws(
      sends(b, a.id, checks, message, { disk: asDiskId('another'), since: asIndex(0) }),
      /^H28: n\d speaks as another/,
    )
    const { meta } = b.disk.durable()
    assert(meta !== null, 'it has a name')
    Object.assign(meta, { voterSince: null })
    t.throws(sends(b, a.id, checks, message), /^H28: n\d speaks as \S+, its disk is \S+, a voter: false/)
    const vote: Message = { kind: 'requestVoteResponse', term: raft.currentTerm, granted: true }
    t.throws(sends(b, a.id, checks, vote, null), /^H28: n\d votes in term \d+, but does not count/)
    checks.sent(b, a.id, { voter: null, message })
    t.equal(b.disk.durable().lastIndex, raft.log.lastIndex, 'it has the entry all the same')
    c.disk = freshDisk()
    raft.commitIndex = raft.log.lastIndex
    if (raft.role.kind === 'leader') raft.role.uncommittedBytes = 0
    t.throws(() => checks.afterTurn(a), /^6: entry \d+ is committed on 1 disks/)
  },
)

t.test('7 an entry that replaces a committed one is detected', async (t) => {
  const { script, b, a } = fixture()
  const fresh = new RaftChecks(script.world.machines, () => {})
  fresh.afterTurn(a)
  const { window } = raftOf(b).log
  const last = window.at(-1)
  assert(last !== undefined, 'it has the last entry in memory')
  window[window.length - 1] = { ...last, payload: last.payload.map((byte) => byte ^ 1) }
  t.throws(() => fresh.afterTurn(b), new RegExp(`^7: ${b.id} has committed a different entry ${last.index} `))
})

t.test('8 an entry of an earlier term that is committed by counting is detected', async (t) => {
  const { checks, a } = fixture()
  const raft = proposeAlone(a)
  raft.currentTerm = asTerm(raft.currentTerm + 1)
  raft.commitIndex = raft.log.lastIndex
  if (raft.role.kind === 'leader') raft.role.uncommittedBytes = 0
  t.throws(() => checks.afterTurn(a), /^8: n\d commits entry \d+ of an earlier term by counting/)
})

t.test('9 a commit index that decreases is detected', async (t) => {
  const { checks, b } = fixture()
  const raft = raftOf(b)
  raft.commitIndex = asIndex(raft.commitIndex - 1)
  raft.appliedIndex = raft.commitIndex
  t.throws(() => checks.afterTurn(b), /^9: the commit index of n\d went back/)
})

t.test('9 a member that restarts with a lower term than it has sent is detected', async (t) => {
  const { script, a } = fixture()
  const fresh = new RaftChecks(script.world.machines, () => {})
  const { currentTerm } = raftOf(a)
  const later = asTerm(currentTerm + 1)
  fresh.sent(a, a.id, {
    voter: proofOf(a),
    message: { kind: 'requestVoteResponse', term: currentTerm, granted: false },
  })
  fresh.afterTurn(a)
  const stored = a.disk.durable().hardState
  Object.assign(stored, { currentTerm: later })
  fresh.processEnded(a)
  fresh.sent(a, a.id, { voter: proofOf(a), message: { kind: 'requestVoteResponse', term: later, granted: false } })
  t.throws(() => fresh.afterTurn(a), /^9: the term of n\d went back/)
})

t.test('10 two votes in one term are detected', async (t) => {
  const { checks, a, b, c } = fixture()
  const { currentTerm: term, votedFor } = raftOf(b).votedFor === null ? raftOf(c) : raftOf(b)
  const voter = raftOf(b).votedFor === null ? c : b
  const other = voter === b ? c : b
  t.equal(votedFor, a.id)
  checks.sent(voter, a.id, { voter: proofOf(voter), message: { kind: 'requestVoteResponse', term, granted: true } })
  const again = sends(voter, other.id, checks, { kind: 'requestVoteResponse', term, granted: true })
  t.throws(again, /^10: n\d votes in term \d+ for n\d and for n\d/)
})

t.test('11 a vote that is sent but not stored is detected', async (t) => {
  const { checks, b, c } = fixture()
  const term = raftOf(b).currentTerm
  const vote = sends(b, c.id, checks, { kind: 'requestVoteResponse', term, granted: true })
  t.throws(vote, /^11: n\d votes in term \d+ without having stored it/)
})

t.test('11 a message in a term that is not stored is detected, unless it is about a pre-vote', async (t) => {
  const { checks, b, c } = fixture()
  const term = asTerm(raftOf(b).currentTerm + 1)
  checks.sent(b, c.id, {
    voter: proofOf(b),
    message: { kind: 'preVoteResponse', term, preVoteRound: 1, granted: true },
  })
  const word = sends(b, c.id, checks, { kind: 'requestVoteResponse', term, granted: false })
  t.throws(word, /^11: n\d speaks in a term it has not stored/)
})

t.test('11 an acknowledgment of an entry that is not on disk is detected', async (t) => {
  const { checks, a, b } = fixture()
  const { currentTerm: term, log } = raftOf(b)
  checks.sent(b, a.id, {
    voter: proofOf(b),
    message: { kind: 'appendAccepted', term, round: 1, matchIndex: log.lastIndex },
  })
  const matchIndex = asIndex(log.lastIndex + 1)
  const lie = sends(b, a.id, checks, { kind: 'appendAccepted', term, round: 1, matchIndex })
  t.throws(lie, /^11: n\d acknowledges entry \d+, which is not on its disk/)
})

t.test('11 an acknowledgment of an entry that differs from the one on disk is detected', async (t) => {
  const { checks, a, b } = fixture()
  const { currentTerm: term, log } = raftOf(b)
  log.spans.push({ term: asTerm(term + 1), firstIndex: log.lastIndex })
  const lie = sends(b, a.id, checks, { kind: 'appendAccepted', term, round: 1, matchIndex: log.lastIndex })
  t.throws(lie, /^11: n\d acknowledges another entry/)
})

t.test('14 an entry that an older leader commits and a later one lacks is detected', async (t) => {
  const { script, checks, a, b, c } = fixture()
  // The followers receive and store the leader's entries, but their responses do not reach it.
  for (const other of [b, c]) script.world.network.cut(other.id, a.id)
  proposeAlone(a)
  script.advance(100)
  const raft = raftOf(a)
  checks.afterTurn(a)
  leadWithEmptyLog(c, raft.currentTerm + 1)
  raft.commitIndex = raft.log.lastIndex
  if (raft.role.kind === 'leader') raft.role.uncommittedBytes = 0
  t.throws(() => checks.afterTurn(a), /^14: n\d commits entry \d+ in term \d+, n\d leads \d+ without it/)
})

t.test('17 an entry that counts as durable but is not on disk is detected', async (t) => {
  const { checks, b } = fixture()
  b.disk = freshDisk()
  t.throws(() => checks.afterTurn(b), /^17: n\d lost entry \d+/)
})

t.test('17 a log tail or a term that is missing from the disk is detected', async (t) => {
  const tail = fixture()
  const { log, durability } = raftOf(tail.b)
  const last = log.window.at(-1)
  assert(last !== undefined, 'it has the last entry in memory')
  append(log, [{ ...last, index: asIndex(last.index + 1) }])
  durability.unsynced.push({ firstIndex: log.lastIndex, writeNumber: asWriteNumber(durability.lastWrite + 1) })
  t.throws(() => tail.checks.afterTurn(tail.b), /^17: the disk of n\d ends at \d+, its log at \d+/)

  const { checks, b } = fixture()
  const raft = raftOf(b)
  raft.currentTerm = asTerm(raft.currentTerm + 1)
  t.throws(() => checks.afterTurn(b), /^17: the disk of n\d is in another term/)
})

t.test('17 a vote that is missing from the disk is detected', async (t) => {
  const { checks, b } = fixture()
  const raft = raftOf(b)
  raft.votedFor = b.id
  t.throws(() => checks.afterTurn(b), /^17: the disk of n\d has another vote/)
})

t.test('12, 13, 15 the state of every member is checked after each of its turns', async (t) => {
  const { checks, b } = fixture()
  const raft = raftOf(b)
  raft.durability.durableIndex = asIndex(raft.log.lastIndex + 1)
  t.throws(() => checks.afterTurn(b), /only entries of the log are durable/)
})
