// The extended histories must keep reaching their rare situations, and their checks must reject a violation (C33).
import t from 'tap'
import { asClusterTime } from '../../../src/base/ids.ts'
import { fc, seedsWith } from '../../support/fast-check.ts'
import { Disk } from './disk.ts'
import { checkExtendedHistory, RetryChecks } from './extended-property.ts'
import { extendedWorld } from './extended-world.ts'
import { GuaranteeChecker } from './guarantees.ts'
import { anyLimits } from './properties.ts'
import { Table } from './table.ts'

const situations = [
  ...['a transaction commits', 'it is too old', 'its validity has ended'],
  ...['its key was created meanwhile', 'its key has changed', 'its key has expired'],
  ...['an anonymous holder retries', 'an identity retries', 'put group'],
]

t.test('S1 S4 S7 key transactions, retries and checkpoints are correct in the extended histories', async (t) => {
  const seen = new Set<string>()
  let count = 0
  const property = fc.property(extendedWorld, anyLimits, (history, limits) => {
    const disk = new Disk()
    checkExtendedHistory(history, limits, count++ % 5 === 0 ? { seen, disk } : { seen })
    for (const change of disk.told) seen.add(change)
  })
  for (const seed of seedsWith(1)) await fc.assert(property, { numRuns: 100, seed, plugins: [fc.unbiased()] })
  t.same(
    situations.filter((situation) => !seen.has(situation)),
    [],
  )
})

/** Applies an entry with one acquire, which is always the same request. */
function acquire(table: Table) {
  const commands = [table.numbered(table.acquireCommand({ requestId: 'the-same' }))]
  return { entry: { time: table.state.time, commands }, outcomes: table.entry(null, commands) }
}

t.test('S4 a holder whose retry does not get its grant is detected', async (t) => {
  const table = new Table()
  const checks = new RetryChecks()
  for (const { entry, outcomes } of [acquire(table), acquire(table)]) checks.check(entry, outcomes, table.state)
  const { entry, outcomes } = acquire(table)
  const queued = outcomes.map(({ to }) => ({ to, result: { kind: 'queued' } as const }))
  t.throws(() => checks.check(entry, queued, table.state), /^S4: the holder of token 1 retries/)
})

t.test('S5 a grant that the table reports as ended before its guaranteed time is detected', async (t) => {
  const table = new Table()
  const checks = new GuaranteeChecker()
  const { entry, outcomes } = acquire(table)
  checks.check(entry.time, entry.commands, outcomes)
  t.doesNotThrow(() => checks.checkValid(table.state))
  for (const grant of table.state.sessionless.values()) Object.assign(grant, { deadline: asClusterTime(0) })
  t.throws(() => checks.checkValid(table.state), /^token 1 has ended at 0, but its holder counts on it/)
})
