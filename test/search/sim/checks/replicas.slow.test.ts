// Tests the replica comparison with tables that applied the same log, and with tables that diverge.
import t from 'tap'
import { fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { asSequence } from '../../../../src/base/ids.ts'
import { createRandom } from '../../../support/random.ts'
import { ReplicaChecks } from './replicas.ts'
import { everyEntry } from './frequency.ts'
import { ObservedTable } from './observed-table.ts'

function fixture(): { table: ObservedTable; checks: ReplicaChecks } {
  // The checks replay the log on a new table, which starts at version 1.
  const table = new ObservedTable({ version: 1 })
  const checks = new ReplicaChecks(table.state, createRandom('replicas'), everyEntry)
  table.watch = ({ index, time, commands, outcomes }) =>
    checks.applied(index, { time, commands }, { outcomes, isMark: false })
  return { table, checks }
}

/** Applies as many entries as lie between two digests. One request holds the lock, and the others wait. */
function applyEntries(table: ObservedTable): void {
  table.hold({ session: table.open() })
  while (table.entries.length < 32) table.acquire({ waitMs: 60_000 })
}

function copyOf(state: LockState): LockState {
  return fromRecords([...toRecords(state)].reverse(), defaultLimits)
}

t.test('S7 a member with the same state passes, whatever the order of its records', async (t) => {
  const { table, checks } = fixture()
  applyEntries(table)
  checks.compareAt('n1', 32, copyOf(table.state))
  checks.compareAll('n1', copyOf(table.state))
  t.equal(table.entries.length, 32)
})

t.test('S7 a member whose state differs is detected, while the log grows and at its end', async (t) => {
  const { table, checks } = fixture()
  applyEntries(table)
  const other = copyOf(table.state)
  other.nextSequence = asSequence(other.nextSequence + 1)
  t.throws(() => checks.compareAt('n2', 32, other), /^S7: n2 differs after entry 32/)
  t.throws(() => checks.compareAll('n2', other), /^S7: n2 differs: /)
})

t.test('S7 a member that lacks a record is detected', async (t) => {
  const { table, checks } = fixture()
  applyEntries(table)
  const behind = copyOf(table.state)
  behind.epochs.clear()
  t.throws(() => checks.compareAll('n2', behind), /^S7: n2 differs: /)
})

t.test(
  'S7, H25 a table whose outcomes differ from those of a copy reloaded from its records is detected',
  async (t) => {
    const { table } = fixture()
    table.hold()
    // Changes a field that `apply` reads, without a log entry.
    table.state.nextSequence = asSequence(50)
    t.throws(() => table.hold({ lock: 'y' }), /^S7: reloaded from records, entry 2 says/)
  },
)

t.test('S7, H25 a state that differs from a copy reloaded from its records is detected', async (t) => {
  const { table } = fixture()
  table.alterOutcomes = (outcomes) => {
    if (table.entries.length === 31) table.state.nextSequence = asSequence(1000)
    return outcomes
  }
  t.throws(() => applyEntries(table), /^S7: reloaded from records, the state after entry 32 differs/)
})
