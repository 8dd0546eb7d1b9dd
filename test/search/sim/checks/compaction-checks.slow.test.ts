// Tests that the compaction checks detect invalid writes and checkpoints in a settled cluster.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asClusterTime, asIndex, asTerm, firstClusterVersion } from '../../../../src/base/ids.ts'
import type { Index } from '../../../../src/base/ids.ts'
import type { LogBatch } from '../../../../src/storage/log-store.ts'
import { eagerCompaction, fixture, work } from '../histories/fixture.ts'
import type { Machine } from '../machines/machine.ts'
import { CompactionChecks } from './compaction-checks.ts'
import { everyEntry } from './frequency.ts'

const nothing = {
  meta: null,
  hardState: null,
  truncateFrom: null,
  entries: [],
  trimTo: null,
  installed: null,
  peers: null,
}

function settled(): { checks: CompactionChecks; b: Machine; covered: Index; lastIndex: Index } {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  work(script, a)
  do {
    work(script, a, 1)
    script.until(() => script.isSettled, 'all have applied it')
    script.advance(100)
  } while (b.disk.durable().state.checkpoint?.index === b.disk.durable().lastIndex)
  const { state, lastIndex } = b.disk.durable()
  assert(state.checkpoint !== null && state.checkpoint.index < lastIndex, 'the log starts at a checkpoint')
  const { raftChecks, lockChecks } = script.world
  const checks = new CompactionChecks({
    frequency: everyEntry,
    committedAt: (index) => raftChecks.committedAt(index),
    isCommittedBy: (term, index) => raftChecks.isCommittedBy(term, index),
    isTampered: () => false,
  })
  for (const entry of script.entries)
    if (entry.index === state.checkpoint.index) checks.applied(entry, lockChecks.state)
  return { checks, b, covered: state.checkpoint.index, lastIndex }
}

function install(index: number, term: number, keepsTail: boolean): Pick<LogBatch, 'installed'> {
  const start = { index: asIndex(index), term: asTerm(term), time: asClusterTime(1), chain: '', generation: 1 }
  return { installed: { start, keepsTail, version: firstClusterVersion } }
}

t.test('the writes of a settled cluster pass', async (t) => {
  const { checks, b, covered } = settled()
  checks.written(b, { ...nothing, trimTo: covered })
  checks.written(b, { ...nothing, ...install(covered, 1, true) })
  t.pass()
})

t.test('H30 a trim beyond the checkpoint is detected', async (t) => {
  const { checks, b, covered } = settled()
  t.throws(() => checks.written(b, { ...nothing, trimTo: asIndex(covered + 1) }), /^H30: n\d trims to/)
})

t.test('H30 a log that does not start where the state ends is detected', async (t) => {
  const { checks, b, covered } = settled()
  const elsewhere = install(covered + 1, 1, true)
  t.throws(() => checks.written(b, { ...nothing, ...elsewhere }), /^H30: n\d begins its log behind/)
})

t.test('H30 a state ahead of its log is detected', async (t) => {
  const { checks, b } = settled()
  b.crash(false)
  const ahead = b.disk.durable().state.checkpoint
  while (b.disk.durable().lastIndex >= (ahead?.index ?? 0))
    assert(b.disk.loseTail('log', 1) > 0, 'there are more entries to lose')
  t.throws(() => checks.stored(b), /^H30: the state of n\d is that of \d+, its log ends at \d+/)
})

t.test('7 truncating committed entries is detected', async (t) => {
  const { checks, b, lastIndex } = settled()
  t.throws(() => checks.written(b, { ...nothing, truncateFrom: lastIndex }), /^7: n\d drops committed entry/)
})

t.test('7 a snapshot of uncommitted entries, or one that drops committed entries after it, is detected', async (t) => {
  const { checks, b, covered } = settled()
  t.throws(() => checks.written(b, { ...nothing, ...install(covered, 9, true) }), /^7: n\d installs \d+ of term 9/)
  t.throws(
    () => checks.written(b, { ...nothing, ...install(covered, 1, false) }),
    /^7: n\d drops committed entry \d+ behind the snapshot/,
  )
})

t.test('S7 a checkpoint whose state differs from the reference is detected', async (t) => {
  const { checks, b } = settled()
  // The reference table has advanced past the checkpoint marker, but the checks took it as the state at the marker.
  t.throws(() => checks.stored(b), /^S7: checkpoint \d+ of n\d is \d+ of \d+, not/)
})
