// A checkpoint plus the later entries must equal a full replay, for any history, any checkpoint position, any speed of
// reading the delta and any order of loading its records. One table is repeatedly replaced by its loaded copy, while
// the reference table applies the whole history. One entry upgrades the cluster to the newest version.
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { fc, seedsWith } from '../../../support/fast-check.ts'
import { asClusterTime } from '../../../../src/base/ids.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import type { TableEntry } from '../../../../src/lockfsm/apply.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { createState, defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { Limits } from '../../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { Disk } from '../disk.ts'
import { sortedRecords } from '../table.ts'
import { World, anyWorld, tightLimits } from '../world.ts'

const everyChange = [
  'put counters',
  'put nodeEpoch',
  'put session',
  'put request',
  'put rememberedRequest',
  'put rememberedOpening',
  'put releasedToken',
  'put releaseBlock',
  'put endedToken',
  'put run',
  'remove run',
  'remove session',
  'remove request',
  'remove rememberedRequest',
  'remove endedToken',
  'dropBucket',
  'load',
]

/** The steps after an entry: whether to take a delta, how many changes to read, and whether to reload at its end. */
const anyPlan = fc.record({
  delta: fc.boolean(),
  slice: fc.oneof({ weight: 6, arbitrary: fc.integer({ min: 1, max: 12 }) }, fc.constant(1_000)),
  restart: fc.option(fc.nat(), { freq: 2 }),
})
const anyHistory = anyWorld.chain((entries) =>
  fc
    .array(anyPlan, { minLength: entries.length, maxLength: entries.length, size: 'max' })
    .map((plans) => entries.map((entry, index) => ({ ...entry, plan: plans[index] ?? null }))),
)
type History = typeof anyHistory extends fc.Arbitrary<infer Entries> ? Entries : never

/**
 * Plays the history twice, once with reloads. Returns the kinds of changes that the deltas contained. The entry at
 * `raisedAt` upgrades the cluster version.
 */
function live(entries: History, limits: Limits, raisedAt: number): ReadonlySet<string> {
  const world = new World()
  const disk = new Disk()
  const reference = createState(limits)
  let state = createState(limits)
  let sinceCut: TableEntry[] = []
  for (const [place, { movedMs, actions, plan }] of entries.entries()) {
    const time = reference.time + movedMs
    const raise = place === raisedAt ? { version: newestClusterVersion } : {}
    const entry = { time: asClusterTime(time), commands: world.commands(actions, time), ...raise }
    const outcomes = apply(reference, entry)
    if (!isDeepStrictEqual(apply(state, entry), outcomes)) throw new Error('outcomes differ')
    checkState(state)
    world.learn(outcomes)
    sinceCut.push(entry)
    if (plan === null) continue
    if (!disk.isReading && plan.delta) {
      disk.begin(state)
      sinceCut = []
    }
    if (!disk.isReading || !disk.take(plan.slice) || plan.restart === null) continue
    state = disk.load(limits, plan.restart)
    for (const missed of sinceCut) apply(state, missed)
    checkState(state)
    if (nextDeadline(state) !== nextDeadline(reference)) throw new Error('deadlines differ')
  }
  if (sortedRecords(state).join() !== sortedRecords(reference).join()) throw new Error('records differ')
  return disk.told
}

for (const [name, limits] of [
  ['default', defaultLimits],
  ['tight', tightLimits],
  ['one-record work', { ...defaultLimits, phaseWorkMax: 1 }],
] as const) {
  t.test(
    `B77 B78 B99 S7 a checkpoint and the entries after it equal a replay of all, with ${name} limits`,
    async (t) => {
      const told = new Set<string>()
      for (const seed of seedsWith(1))
        await fc.assert(
          fc.property(anyHistory, fc.nat(150), (entries, raisedAt) => {
            for (const change of live(entries, limits, raisedAt)) told.add(change)
          }),
          { numRuns: 30, seed },
        )
      t.same(
        [...everyChange].filter((change) => !told.has(change)),
        limits === tightLimits ? [] : ['remove endedToken'],
        'the histories produce every kind of change',
      )
    },
  )
}
