// Tests mass expiry. An entry removes a bounded number of expired records, and every rule must cope with those that
// remain. Short random histories never reach that state, so here a thousand unrelated waiters time out just before each
// entry that advances the time far, with all features and several identities in use.
import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { fc, seedsWith } from '../../support/fast-check.ts'
import { asClusterTime } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { TableEntry } from '../../../src/lockfsm/apply.ts'
import { fromRecords } from '../../../src/lockfsm/checkpoint/load.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import { eventOf } from '../../../src/lockfsm/rules/events.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import { usedBytes } from '../../../src/lockfsm/state/usage.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion as version } from '../../../src/lockfsm/state/version.ts'
import { Mirror } from './mirror.ts'
import { GuaranteeChecker } from './guarantees.ts'
import { Table } from './table.ts'
import { World, anyWorld, shuffled } from './world.ts'
import type { WorldEntry } from './world.ts'

const stormSize = 1_000
const day = 86_400_000

/** The actors are operators, so that ownership checks do not reject their commands. */
function withIdentity({ commandId, command }: NumberedCommand): NumberedCommand {
  return { commandId, command: { by: { identity: commandId.node, mayOperate: true, limit: null }, ...command } }
}

/** Returns the number of entries that left a backlog. */
function live(entries: readonly WorldEntry[]): number {
  const world = new World()
  const promises = new GuaranteeChecker()
  const bystanders = new Table()
  const lived = createState(defaultLimits)
  let copy = createState(defaultLimits)
  let leftOver = 0
  const mirror = new Mirror()
  const step = (entry: TableEntry): readonly Outcome[] => {
    const outcomes = apply(lived, entry)
    deepStrictEqual([apply(copy, entry), nextDeadline(copy)], [outcomes, nextDeadline(lived)])
    for (const event of lived.events) mirror.take(eventOf(event))
    return outcomes.filter(({ to }) => to.node !== 'n9')
  }
  const stranger = () =>
    bystanders.numbered(bystanders.acquireCommand({ waitMs: 1, pollMs: 0, ttlMs: day, submittedAt: day }), 'n9')
  step({ time: lived.time, version, commands: [stranger()] })
  for (const [place, { movedMs, actions, reload }] of entries.entries()) {
    const time = asClusterTime(lived.time + movedMs)
    const commands = world.commands(actions, time).map(withIdentity)
    const isBeforeStorm = (entries[place + 1]?.movedMs ?? 0) >= 1_000
    const storm = Array.from({ length: isBeforeStorm ? stormSize : 0 }, stranger)
    const outcomes = step({ time, commands: [...commands, ...storm] })
    world.learn(outcomes)
    promises.check(time, commands, outcomes)
    if (isBeforeStorm) continue
    checkState(lived)
    mirror.check(lived)
    if ((nextDeadline(lived) ?? Infinity) > time) continue
    leftOver += 1
    copy = fromRecords(shuffled([...toRecords(copy)], reload ?? place), defaultLimits)
    deepStrictEqual(usedBytes(copy), usedBytes(lived))
  }
  return leftOver
}

t.test('S7 the guarantees hold during mass expiry, and a reloaded copy behaves identically', async (t) => {
  let leftOver = 0
  for (const seed of seedsWith(1))
    await fc.assert(
      fc.property(anyWorld, (entries) => void (leftOver += live(entries))),
      { numRuns: 15, seed },
    )
  t.ok(leftOver > 10, `${leftOver} entries left something over`)
})
