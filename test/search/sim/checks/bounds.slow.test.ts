// Tests that the bound checks detect excess memory and log use, and accept a healthy cluster.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import { eagerCompaction, fixture, work } from '../histories/fixture.ts'
import type { Machine } from '../machines/machine.ts'
import { BoundChecks, checkLogLength } from './bounds.ts'

function raftOf({ node }: Machine): RaftState {
  const raft = node?.replica?.core.raft
  assert(raft !== undefined, 'it is a member')
  return raft
}

t.test('32 a healthy cluster stays within its bounds', async (t) => {
  const { script, a, b, c } = fixture({ compaction: eagerCompaction })
  const checks = new BoundChecks()
  for (let times = 0; times < 20; times++) {
    work(script, a, 2)
    for (const machine of [a, b, c]) checks.afterTurn(machine, raftOf(machine))
  }
  script.until(() => script.isSettled, 'all have applied it')
  script.advance(1000)
  for (const machine of [a, b, c]) checkLogLength(machine, eagerCompaction)
  t.ok(raftOf(a).log.lastIndex > 80, `${raftOf(a).log.lastIndex} entries`)
})

t.test('32 entry payloads that stay in memory after they are needed are detected', async (t) => {
  const { script, a } = fixture()
  const checks = new BoundChecks()
  const raft = raftOf(a)
  checks.afterTurn(a, raft)
  script.hold(a)
  script.advance(100)
  checks.afterTurn(a, raft)
  const { window } = raft.log
  const [first] = window
  assert(first !== undefined, 'it has entries in memory')
  window[0] = { ...first, payload: new Uint8Array(raft.options.windowBytesMax * 2) }
  raft.appliedIndex = asIndex(raft.appliedIndex + 1)
  t.throws(() => checks.afterTurn(a, raft), /^32: n\d keeps \d+ bytes of entries that it is done with/)
})

t.test('32 too many bytes in flight to one member are detected', async (t) => {
  const { a, b } = fixture()
  const checks = new BoundChecks()
  const raft = raftOf(a)
  assert(raft.role.kind === 'leader', 'it leads')
  const inflight = raft.role.progress.get(b.id)?.inflight
  assert(inflight !== undefined, 'b follows')
  const { inflightMessagesMax, inflightBytesMax } = raft.options
  for (let count = 0; count <= inflightMessagesMax; count++) inflight.push({ lastIndex: asIndex(99 + count), bytes: 1 })
  t.throws(() => checks.afterTurn(a, raft), /^32: n\d has \d+ appends under way to n\d/)
  inflight.length = 0
  inflight.push({ lastIndex: asIndex(99), bytes: inflightBytesMax })
  checks.afterTurn(a, raft)
  inflight.push({ lastIndex: asIndex(100), bytes: 1 })
  t.throws(() => checks.afterTurn(a, raft), /^32: n\d has \d+ bytes under way to n\d/)
})

t.test('32 a log that is never trimmed is detected', async (t) => {
  const { script, a } = fixture({ compaction: { ...eagerCompaction, entries: 10_000 } })
  work(script, a, 60)
  t.throws(() => checkLogLength(a, eagerCompaction), /^32: the log of n\d has \d+ entries, 74 are enough/)
})
