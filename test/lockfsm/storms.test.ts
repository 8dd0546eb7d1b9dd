// An entry ends only so much of what is due. What it leaves over is past its deadline and still has its records, and
// every rule has to reckon with that. Short random histories never get there by themselves. So here a thousand waits of
// strangers run out just before each entry that moves the time far, with all features and several identities in use.
import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { fc } from '../support/fast-check.ts'
import { asClusterTime } from '../../src/base/ids.ts'
import { apply } from '../../src/lockfsm/apply.ts'
import type { TableEntry } from '../../src/lockfsm/apply.ts'
import { fromRecords } from '../../src/lockfsm/checkpoint/load.ts'
import { checkState } from '../../src/lockfsm/invariants.ts'
import { eventOf } from '../../src/lockfsm/rules/events.ts'
import { nextDeadline } from '../../src/lockfsm/rules/expiry.ts'
import type { NumberedCommand } from '../../src/lockfsm/state/command.ts'
import { usedBytes } from '../../src/lockfsm/state/footprint.ts'
import type { Outcome } from '../../src/lockfsm/state/outcome.ts'
import { toRecords } from '../../src/lockfsm/state/records.ts'
import { createState, defaultLimits } from '../../src/lockfsm/state/state.ts'
import { newestClusterVersion as version } from '../../src/lockfsm/state/version.ts'
import { Mirror } from './mirror.ts'
import { Promises } from './promises.ts'
import { Table } from './table.ts'
import { World, anyWorld, shuffled } from './world.ts'
import type { WorldEntry } from './world.ts'

const stormSize = 1_000
const day = 86_400_000

/** Operators, so that their commands do what they would without an identity. */
function withIdentity({ commandId, command }: NumberedCommand): NumberedCommand {
  return { commandId, command: { by: { identity: commandId.node, mayOperate: true, limit: null }, ...command } }
}

/** Returns after how many entries something was left over. */
function live(entries: readonly WorldEntry[]): number {
  const [world, promises, strangers, lived] = [new World(), new Promises(), new Table(), createState(defaultLimits)]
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
    strangers.numbered(strangers.acquireCommand({ waitMs: 1, pollMs: 0, ttlMs: day, submittedAt: day }), 'n9')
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

t.test('S7 while much is overdue the table keeps its promises, and a loaded copy does the same', async (t) => {
  let leftOver = 0
  fc.assert(
    fc.property(anyWorld, (entries) => void (leftOver += live(entries))),
    { numRuns: 15, seed: 1 },
  )
  t.ok(leftOver > 10, `${leftOver} entries left something over`)
})
