// Applies the same entries to the lock tables of a release and of the current build. After every entry, they must have
// the same outcomes, events, changed records and next deadline. The budgets are tiny, so most entries leave a backlog.
import { deepStrictEqual } from 'node:assert'
import type { Test } from 'tap'
import { fc } from '../../support/fast-check.ts'
import { asClusterTime } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import { takeDelta } from '../../../src/lockfsm/checkpoint/delta.ts'
import { fromRecords } from '../../../src/lockfsm/checkpoint/load.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import type { Command, NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import { createState } from '../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { anyHistory } from '../../modules/lockfsm/commands.ts'
import { anyPlan, fullPlan } from '../../modules/lockfsm/large-table-plans.ts'
import { play } from '../../modules/lockfsm/large-tables.ts'
import { Table } from '../../modules/lockfsm/table.ts'
import { anyWorld, shuffled, World } from '../../modules/lockfsm/world.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import { fileOf } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'

const ours = { apply, createState, fromRecords, nextDeadline, takeDelta }
type Rules = typeof ours

async function importRules(build: Build): Promise<Rules> {
  const files = ['apply', 'state/state', 'checkpoint/load', 'checkpoint/delta', 'rules/expiry']
  return Object.assign({}, ...(await Promise.all(files.map((file) => import(fileOf(build, `lockfsm/${file}.js`))))))
}

/** Adds the fields that the release lacks, as decoding its record would. */
function withNewFields<Stored extends { readonly kind: string }>(record: Stored): Stored {
  return record.kind === 'run' && !('givenUpBy' in record) ? { ...record, givenUpBy: null } : record
}

class TwinTable extends Table {
  readonly #theirs: Rules
  #twin: LockState
  #restores = 0

  constructor(theirs: Rules, options: { version: number; phaseWorkMax: number }) {
    super(options)
    this.#theirs = theirs
    this.#twin = Object.assign(theirs.createState(this.state.limits), { version: this.state.version })
  }

  override entry(time: number | null, commands: readonly NumberedCommand[]) {
    const entry = { time: asClusterTime(time ?? this.state.time), commands }
    const effectsOf = (rules: Rules, state: LockState) => ({
      outcomes: rules.apply(state, entry),
      events: state.events,
      nextDeadline: rules.nextDeadline(state),
      changes: rules
        .takeDelta(state)
        .take(Infinity)
        .map((change) => JSON.stringify('record' in change ? [change.kind, withNewFields(change.record)] : change))
        .sort(),
    })
    const effects = effectsOf(ours, this.state)
    deepStrictEqual(effects, effectsOf(this.#theirs, this.#twin))
    return effects.outcomes
  }

  /** One of the tables loads a snapshot of the other, and they take turns. */
  restore(): void {
    const snapshotOf = (state: LockState) => shuffled([...toRecords(state)].map(withNewFields), this.#restores)
    const { limits } = this.state
    if (++this.#restores % 2 === 0) this.#twin = this.#theirs.fromRecords(snapshotOf(this.state), limits)
    else this.state = fromRecords(snapshotOf(this.#twin), limits)
  }
}

/** Scopes of these names nest and touch, and UTF-8 sorts the last two characters differently from UTF-16. */
const anyName = (minLength: number) =>
  fc.string({ unit: fc.constantFrom('a', 'b', '\uffff', '\u{10000}'), minLength, maxLength: 2 })
const lock = anyName(1)
const scope = { name: anyName(0), isPrefix: fc.boolean() }
const durationMs = fc.integer({ min: 1, max: 3000 })
const anyAcquire = fc.record(
  { lock, ttlMs: durationMs, waitMs: fc.constantFrom(0, 1000, 9000), pollMs: fc.constantFrom(0, 500, 9000) },
  { noNullPrototype: true },
)
const anyVariant = fc.oneof(
  fc.constantFrom({}, { mode: 'shared' as const }, { once: 'tonight', retryMs: 300 }),
  fc.record({ others: fc.array(lock, { minLength: 1, maxLength: 1 }) }),
)

/** Each value makes a command for the table. */
const anyScopeCommand = fc.oneof<fc.WeightedArbitrary<(table: Table) => Command>[]>(
  {
    weight: 12,
    arbitrary: fc.tuple(anyAcquire, anyVariant).map(
      ([options, variant]) =>
        (table) =>
          table.acquireCommand({ ...options, ...variant }),
    ),
  },
  {
    weight: 4,
    arbitrary: fc.record({ ...scope, durationMs: fc.option(durationMs) }).map((fields) => ({ state }) => {
      return { kind: 'pause', ...fields, reason: null, owner: null, at: 0, submittedAt: state.time }
    }),
  },
  {
    weight: 2,
    arbitrary: fc.nat().map((pick) => ({ state: { pauses, time } }) => {
      const { name = '', isPrefix = false } = pauses[pick % pauses.length] ?? {}
      return { kind: 'resume', name, isPrefix, submittedAt: time }
    }),
  },
  { weight: 1, arbitrary: fc.nat(9000).map((remainingMs) => () => ({ kind: 'shortenQuarantine', remainingMs })) },
  { weight: 1, arbitrary: fc.constantFrom('ann', 'bob').map((identity) => () => ({ kind: 'endWaits', identity })) },
)

const anyScopeHistory = fc.record({
  quarantine: fc.record({ durationMs: fc.nat(500), scopes: fc.array(fc.record({ ...scope, durationMs })) }),
  entries: fc.array(fc.record({ movedMs: fc.nat(200), commands: fc.array(anyScopeCommand, { maxLength: 6 }) }), {
    maxLength: 60,
    size: 'max',
  }),
})

/** `numRuns` is the number of small histories of each kind. */
export async function testSameLockTable(t: Test, release: Build, numRuns: number): Promise<void> {
  const theirs = await importRules(release)
  const anyBudget = fc.integer({ min: 1, max: 4 })
  const twins = (phaseWorkMax: number, version = release.clusterVersion) =>
    new TwinTable(theirs, { version, phaseWorkMax })
  const applyEntry = (table: TwinTable, index: number, movedMs: number, commands: readonly NumberedCommand[]) => {
    if (index % 7 === 6) table.restore()
    const outcomes = table.entry(table.state.time + movedMs, commands)
    checkState(table.state)
    return outcomes
  }

  t.test(`S7 H39 ${release.version} applies pauses and quarantines with overlapping scopes identically`, async (t) => {
    const property = fc.property(anyScopeHistory, anyBudget, ({ quarantine, entries }, budget) => {
      const table = twins(budget)
      table.send({ kind: 'startQuarantine', ...quarantine })
      for (const [index, { movedMs, commands }] of entries.entries()) {
        const by = { identity: index % 2 === 0 ? 'ann' : 'bob', mayOperate: false, limit: null }
        const numbered = commands.map((make) => table.numbered({ by, ...make(table) }))
        applyEntry(table, index, movedMs, numbered)
      }
    })
    await fc.assert(property, { numRuns })
    t.pass()
  })

  t.test(`S7 H39 ${release.version} applies realistic and arbitrary commands identically`, async (t) => {
    const anyVersion = fc.constantFrom(4, 5, release.clusterVersion, release.clusterVersion)
    const property = fc.property(
      anyWorld,
      anyHistory,
      anyBudget,
      anyVersion,
      (realistic, arbitrary, budget, version) => {
        const world = new World(version)
        const table = twins(budget, version)
        const fuzzed = twins(budget)
        for (const [index, { movedMs, actions }] of realistic.entries())
          world.learn(applyEntry(table, index, movedMs, world.commands(actions, table.state.time + movedMs)))
        for (const [index, { movedMs, commands }] of arbitrary.entries()) applyEntry(fuzzed, index, movedMs, commands)
      },
    )
    await fc.assert(property, { numRuns: Math.ceil(numRuns / 4) })
    t.pass()
  })

  t.test(`S7 H39 ${release.version} works off every backlog of a large table identically`, async (t) => {
    const property = fc.property(anyPlan, fc.constantFrom(5, 20), (plan, budget) => {
      const table = twins(budget)
      let entries = 0
      play(table, plan, 1, (applyObserved) => {
        if (++entries % 6 === 2) table.restore()
        applyObserved()
      })
      checkState(table.state)
    })
    await fc.assert(property, { examples: [[fullPlan, 20]], numRuns: Math.ceil(numRuns / 40) })
    t.pass()
  })
}
