// Checks that a report of missed runs stays true when it cannot name all of them.
import assert from 'node:assert/strict'
import t from 'tap'
import { decide, initialProgress } from '../../../src/scheduling/jobs/decision.ts'
import type { Decision } from '../../../src/scheduling/jobs/decision.ts'
import type { History, RunInfo } from '../../../src/scheduling/jobs/history.ts'
import { runNameOf } from '../../../src/scheduling/jobs/timetable.ts'
import { fc } from '../../support/fast-check.ts'

const periodMs = 600_000
const timeOf = (period: number) => Date.parse('2030-01-01T00:00:00Z') + period * periodMs
const nameOf = (period: number) => runNameOf(timeOf(period))
const pauseIn = (period: number) => ({
  pausedAt: nameOf(period + 0.5),
  scope: 'job',
  reason: null,
  owner: null,
  identity: null,
  endsAt: null,
  endsInMs: null,
})

function recordOf(period: number, state: RunInfo['state'] | 'early'): RunInfo {
  const startedAt = nameOf(state === 'early' ? period - 1 : period)
  const endedAt = state === 'running' ? undefined : startedAt
  return { name: nameOf(period), state: state === 'early' ? 'done' : state, token: 1, startedAt, endedAt }
}

interface Outage extends Partial<History> {
  /** The periods in which the scheduler starts and first reads the job. The cluster expects the run of period 0. */
  readonly start: number
  readonly read: number
  readonly requested?: readonly string[]
  /** Runs that the scheduler opened before its clock was set back. */
  readonly open?: readonly string[]
}

function decideAfter({ start, read, requested = [], open = [], ...recorded }: Outage, namedMax = 10) {
  let calls = 0
  const plan = {
    timetable: (after: number) => {
      calls++
      return (Math.floor(after / periodMs) + 1) * periodMs
    },
    expression: null,
    parse: () => null,
    startOf: (planned: number) => planned,
    startedAt: timeOf(start) + 1000,
    catchUpMs: periodMs,
    startDeadlineMs: Infinity,
    namedMax,
  }
  const history = { runs: [], isPartial: false, schedule: { dueAt: nameOf(0), requested }, ...recorded }
  const initial = initialProgress(plan)
  const progress = { ...initial, open: [...initial.open, ...open] }
  const decision = decide(plan, progress, { now: timeOf(read) + 2000, history, isStopping: false })
  return { decision, calls }
}

const rangesOf = ({ missed }: Decision) => missed.map(({ runs }) => [runs[0], runs.at(-1)])

t.test('a new scheduler reports every run before the one that it catches up on', async (t) => {
  const { decision } = decideAfter({ start: 20, read: 20 })
  t.equal(decision.request?.run, nameOf(20))
  t.same(rangesOf(decision), [[nameOf(0), nameOf(19)]])
})

t.test('the runs that were missed between completed ones are reported', async (t) => {
  const runs = [29, 8, 7, 6, 5, 4, 3, 2, 1, 0].map((period) => recordOf(period, 'done'))
  t.same(rangesOf(decideAfter({ start: -1, read: 30, runs: [...runs, recordOf(-1, 'done')] }).decision), [
    [nameOf(9), nameOf(28)],
  ])
})

t.test('a pause in a long outage divides the runs between two reports', async (t) => {
  t.same(rangesOf(decideAfter({ start: 0, read: 40, pause: pauseIn(20) }).decision), [
    [nameOf(0), nameOf(19)],
    [nameOf(20), nameOf(39)],
  ])
})

t.test('the cost of a decision depends on the recorded runs, and not on the length of the outage', async (t) => {
  const runs = Array.from({ length: 100 }, (_, index) => recordOf(index * 10_000, 'done'))
  const outage = { start: 0, read: 1_000_000 }
  const { calls } = decideAfter(outage)
  t.ok(calls < 300, `${calls} calls without records`)
  t.ok(decideAfter({ ...outage, runs }).calls <= calls + 3 * runs.length)
})

// An earlier schedule can have left runs between this schedule's times.
const periods = fc.oneof(fc.integer({ min: -2, max: 40 }), fc.constantFrom(7.5, 15.5, 29.5))
const states = fc.constantFrom(...(['done', 'done', 'early', 'running', 'failed', 'given_up'] as const))
const outages = fc.record({
  start: fc.integer({ min: -1, max: 20 }),
  read: fc.integer({ min: 20, max: 35 }),
  runs: fc
    .uniqueArray(fc.tuple(periods, states), { selector: ([period]) => period })
    .map((records) => records.map(([period, state]) => recordOf(period, state))),
  requested: fc.uniqueArray(periods.map(nameOf), { maxLength: 3 }),
  open: fc.uniqueArray(periods.map(nameOf), { maxLength: 3 }),
  pause: fc.option(fc.nat(19).map(pauseIn), { nil: undefined, freq: 2 }),
  isPartial: fc.boolean(),
})

function compareWithFullReport(outage: Outage, namedMax: number): void {
  const full = decideAfter(outage, Infinity).decision
  const abridged = decideAfter(outage, namedMax).decision
  assert.deepEqual({ ...abridged, missed: rangesOf(abridged) }, { ...full, missed: rangesOf(full) })
  for (const [index, { runs, isAbridged }] of abridged.missed.entries()) {
    const all = full.missed[index]?.runs ?? []
    assert.deepEqual(
      runs,
      all.filter((name) => runs.includes(name)),
    )
    assert.equal(isAbridged, runs.length < all.length)
  }
}

t.test('the limit only removes names from the middle of a report, which says so', async (t) => {
  const property = fc.property(outages, fc.constantFrom(2, 3, 10), compareWithFullReport)
  await t.resolves(fc.assert(property, { numRuns: 2000 }))
})
