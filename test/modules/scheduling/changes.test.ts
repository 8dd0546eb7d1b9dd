// Tests what a deployment with a changed schedule executes, skips and says.
import assert from 'node:assert/strict'
import t from 'tap'
import { createStoredParser } from '../../../src/client/recipes/jobs/timetable.ts'
import { jobCheckMs } from '../../../src/scheduling/jobs/decision.ts'
import type { Plan } from '../../../src/scheduling/jobs/plan.ts'
import { runNameOf } from '../../../src/scheduling/jobs/timetable.ts'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import { DeployedJob } from './deployed-job.ts'

const minuteMs = 60_000
const days = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun']

/** Parses a time such as `Tue 02:00` in the first week of 2029. */
const at = (time: string): number => Date.parse(`2029-01-0${days.indexOf(time.slice(0, 3)) + 1}T${time.slice(4)}Z`)
const runAt = (time: string): string => runNameOf(at(time))

/** A job that has run on this schedule since the start of the week. Its list of executed runs starts now. */
function jobWith(cron: string, { until }: { until: string }): DeployedJob {
  const job = new DeployedJob({ now: at('Mon 00:00') })
  job.add(cron)
  job.runUntil(at(until))
  job.executed.length = 0
  return job
}

t.test('a move from 02:00 to 02:30 does not repeat the day', async (t) => {
  const job = jobWith('0 2 * * *', { until: 'Mon 02:10' })
  t.equal(job.deploy('30 2 * * *')[0], at('Tue 02:30'))
  job.runUntil(at('Tue 12:00'))
  t.same(job.executed, [at('Tue 02:30')])
  t.same(job.takeWarnings(), [{ kind: 'substituted', run: runAt('Mon 02:30'), standIn: runAt('Mon 02:00') }])
})

t.test('a move from 02:30 to 02:00 does not lose the day', async (t) => {
  const job = jobWith('30 2 * * *', { until: 'Tue 02:10' })
  job.deploy('0 2 * * *')
  t.same(job.executed, [at('Tue 02:00')])
  t.same(job.takeWarnings(), [{ kind: 'moved', run: runAt('Tue 02:00'), dueAt: at('Tue 02:30') }])
})

t.test('with a catch-up time of 0, a moved run is reported instead of executed', async (t) => {
  for (const start of ['Tue 12:00', 'Tue 13:00:10']) {
    const job = jobWith('0 13 * * *', { until: 'Tue 12:00' })
    job.now = at(start)
    job.deploy('0 2 * * *', { catchUpMs: 0 })
    t.same([job.executed, job.takeWarnings()], [[], [{ kind: 'dropped', dueAt: at('Tue 13:00') }]], start)
  }
})

t.test('the catch-up time of a moved run counts from its old time', async (t) => {
  const deployAt = (start: string, settings: Partial<Plan>) => {
    const job = jobWith('0 5 * * *', { until: 'Tue 04:59' })
    job.now = at(start)
    job.deploy('0 2 * * *', settings)
    return [job.executed, job.takeWarnings().map(({ kind }) => kind)]
  }
  t.same(deployAt('Tue 05:00:10', {}), [[at('Tue 02:00')], ['moved']])
  t.same(deployAt('Tue 05:02', { catchUpMs: 60 * minuteMs }), [[at('Tue 02:00')], ['moved']])
  t.same(deployAt('Tue 06:02', { catchUpMs: 60 * minuteMs }), [[], ['dropped']])
})

t.test("yesterday's run of a weekday job does not replace a weekly run", async (t) => {
  const job = jobWith('0 2 * * MON-FRI', { until: 'Fri 12:00' })
  job.deploy('0 2 * * SAT')
  job.runUntil(at('Sun 12:00'))
  t.same([job.executed, job.takeWarnings()], [[at('Sat 02:00')], []])
})

t.test('a due time that passes during a deployment is reported once', async (t) => {
  const job = jobWith('30 2 * * *', { until: 'Tue 02:00' })
  job.now = at('Tue 03:00')
  job.deploy('0 2 * * *')
  t.same(job.takeWarnings(), [{ kind: 'dropped', dueAt: at('Tue 02:30') }])
  job.add('0 2 * * *')
  job.runUntil(at('Tue 04:00'))
  t.same([job.isOverdue, job.executed, job.takeWarnings()], [false, [], []])
})

t.test('two schedules that stay deployed both run, even after restarts', async (t) => {
  const job = jobWith('0 2 * * *', { until: 'Mon 01:00' })
  job.add('30 2 * * *')
  job.runUntil(at('Wed 02:10'))
  job.deploy('0 2 * * *')
  job.add('30 2 * * *')
  job.runUntil(at('Wed 12:00'))
  t.same(job.executed, ['Mon 02:00', 'Tue 02:00', 'Tue 02:30', 'Wed 02:00', 'Wed 02:30'].map(at))
})

t.test('a moved run is not caught up after its start deadline, or for a job that has never run', async (t) => {
  const late = jobWith('30 2 * * *', { until: 'Tue 02:10' })
  late.deploy('0 2 * * *', { startDeadlineMs: minuteMs })
  t.same([late.executed, late.missed, late.takeWarnings()], [[], [runAt('Tue 02:00')], []])
  const fresh = jobWith('30 2 * * *', { until: 'Mon 02:10' })
  fresh.deploy('0 2 * * *')
  t.same(fresh.executed, [])
})

t.test('a rollback does not repeat the day', async (t) => {
  const job = jobWith('30 2 * * *', { until: 'Tue 01:00' })
  job.deploy('0 2 * * *')
  job.runUntil(at('Tue 02:10'))
  job.deploy('30 2 * * *')
  job.runUntil(at('Wed 12:00'))
  t.same(job.executed, ['Tue 02:00', 'Wed 02:30'].map(at))
})

t.test('a job that has missed a run stays overdue if only its jitter changes', async (t) => {
  const job = jobWith('0 2 * * *', { until: 'Mon 12:00' })
  job.deploy('0 2 * * *', { startOf: (planned) => planned + 1234 })
  job.now = at('Tue 12:00')
  job.deploy('0 2 * * *')
  t.ok(job.isOverdue)
})

t.test('a stored expression that is invalid, or lacks the recorded run, is ignored', async (t) => {
  const job = jobWith('0 * * * *', { until: 'Mon 02:10' })
  for (const cron of ['<b>', '15 1 * * *']) job.announce(at('Mon 03:00'), { cron, timeZone: 'UTC' })
  t.equal(job.deploy('0 4 * * *')[0], at('Mon 04:00'))
})

t.test('a stored expression is evaluated in its own time zone', async (t) => {
  const job = jobWith('0 2 * * *', { until: 'Mon 02:10' })
  // Without the expression, this time would suggest a period of 20 minutes.
  job.announce(at('Mon 02:20'), { cron: '0 0 1 1 *', timeZone: 'UTC' })
  job.announce(at('Mon 02:20'), { cron: '0 3 * * *', timeZone: 'Europe/Berlin' })
  t.equal(job.deploy('30 2 * * *')[0], at('Tue 02:30'))
})

t.test('the time zone of a stored interval has no effect', async (t) => {
  for (const timeZone of ['UTC', 'Europe/Berlin']) {
    const job = new DeployedJob({ now: at('Mon 00:00') })
    job.add('@every 12h', { expression: { cron: ' @every 12h', timeZone } })
    job.runUntil(at('Tue 12:10'))
    // Both schedules have midnight, so without the old expression, the run at noon could be a manual run.
    t.equal(job.deploy('0 0,13 * * *')[0], at('Wed 00:00'), timeZone)
  }
})

t.test('a stored expression whose times are all skipped by daylight saving time is not searched', async (t) => {
  const job = jobWith('0 2 * * *', { until: 'Mon 02:10' })
  job.announce(at('Tue 02:00'), { cron: '* * 2 * 3 SUNL', timeZone: 'Europe/Berlin' })
  const parseStored = createStoredParser()
  const slowSearch = () => assert.fail('this search takes minutes')
  const parse: Plan['parse'] = (expression) => (expression.timeZone === 'UTC' ? parseStored(expression) : slowSearch)
  t.equal(job.deploy('30 2 * * *', { parse })[0], at('Tue 02:30'))
})

t.test('the due time of an old scheduler is replaced only after it has had time to begin its run', async (t) => {
  const job = jobWith('0 2 * * *', { until: 'Mon 12:00' })
  job.announce(job.now, null)
  job.runUntil(at('Mon 12:00:20'), { pollMs: jobCheckMs })
  t.same(job.takeWarnings(), [])
  job.runUntil(at('Mon 12:01:10'), { pollMs: jobCheckMs })
  t.same([job.isOverdue, job.takeWarnings()], [false, [{ kind: 'dropped', dueAt: at('Mon 12:00') }]])
})

for (const [other, settings] of Object.entries({ 'an expression': {}, 'no expression': { expression: null } }))
  t.test(`schedulers report a disagreement after a rollout and until it ends, if one has ${other}`, async (t) => {
    const job = jobWith('0 2 * * *', { until: 'Mon 12:00' })
    const warningsUntil = (time: string) => {
      job.runUntil(at(time), { pollMs: minuteMs })
      return job.takeWarnings().map(({ kind }) => kind)
    }
    job.add('0 2 * * *', settings)
    t.same(warningsUntil('Mon 12:20'), [], 'the same times')
    job.schedulers.pop()
    job.add('0 3 * * *', settings)
    t.same(warningsUntil('Mon 12:34'), [])
    t.same(warningsUntil('Mon 12:36'), ['disagreement', 'disagreement'])
    job.schedulers.pop()
    warningsUntil('Mon 12:40')
    job.add('0 3 * * *', settings)
    t.same(warningsUntil('Mon 12:50'), [], 'a later rollout')
  })

t.test('it makes no difference whether the last scheduler ended before it announced its next run', async (t) => {
  const deployments = [
    { cron: '30 2 * * *', time: 'Fri 12:00', says: 'three missed runs' },
    { cron: '30 2 * * *', time: 'Tue 12:00', says: 'nothing' },
    { cron: '0 2 * * *', time: 'Wed 02:10', says: 'a moved run' },
    { cron: '30 2 * * 0', time: 'Fri 12:00', says: 'a dropped run' },
    { cron: '30 * * * *', time: 'Tue 12:00', says: 'nothing about the hours that were never due' },
  ]
  for (const { cron, time, says } of deployments) {
    const [announced, unannounced] = [false, true].map((endsAfterRun) => {
      const job = jobWith('30 2 * * *', { until: 'Tue 02:00' })
      job.endsAfterRun = endsAfterRun
      job.runUntil(at('Tue 03:00'))
      Object.assign(job, { schedulers: [], endsAfterRun: false, now: at(time) })
      job.add(cron)
      const { executed, missed, isOverdue } = job
      return { executed, missed, isOverdue, warnings: job.takeWarnings() }
    })
    t.same(unannounced, announced, says)
  }
})

/** A schedule with a fixed period, whose times the property can compute by itself. */
interface Grid {
  readonly periodMs: number
  readonly offsetMs: number
}

const timeAfter = ({ periodMs, offsetMs }: Grid, after: number): number =>
  offsetMs + (Math.floor((after - offsetMs) / periodMs) + 1) * periodMs
const parseGrid: Plan['parse'] =
  ({ cron }) =>
  (after) =>
    timeAfter(JSON.parse(cron), after)

const inMs = (minutes: number): number => minutes * minuteMs
const grids = fc.record({
  periodMs: fc.constantFrom(10, 60, 130, 1440, 1440, 10_080).map(inMs),
  offsetMs: fc.nat(2015).map((step) => inMs(5 * step)),
})
const percent = fc.nat(99)
const changes = fc.record({
  old: grids,
  changed: grids,
  oldRuns: fc.integer({ min: 1, max: 4 }),
  /** How far the old schedule's period has advanced. */
  deployedAt: percent,
  /** Further replicas start, or replace all others, within the first two periods. */
  starts: fc.array(fc.record({ after: percent, replacesAll: fc.boolean() }), { maxLength: 3 }),
})
type Change = typeof changes extends fc.Arbitrary<infer Value> ? Value : never

/** Plays a change, checks it against the manual's rule, and returns the kinds of its warnings. */
function play({ old, changed, oldRuns, deployedAt, starts }: Change): readonly string[] {
  const job = new DeployedJob({ now: at('Mon 00:00'), parse: parseGrid })
  job.add(JSON.stringify(old))
  const lastOld = timeAfter(old, job.now) + (oldRuns - 1) * old.periodMs
  job.runUntil(lastOld + (deployedAt * old.periodMs) / 100)
  job.executed.splice(0)

  const first = timeAfter(changed, job.now)
  const previous = first - changed.periodMs
  const nextOld = lastOld + old.periodMs
  const halfMs = Math.min(old.periodMs, changed.periodMs) / 2
  const isSubstituted = first - lastOld < halfMs
  const isMoved = previous > lastOld && nextOld - previous < halfMs
  const mayCatchUp = job.now - previous <= 30_000
  const expected = [0, 1, 2].map((index) => first + (index + Number(isSubstituted)) * changed.periodMs)

  assert.deepEqual(job.deploy(JSON.stringify(changed)), expected, 'the printed times')
  const caughtUp = job.executed.splice(0)
  if (isMoved || !mayCatchUp) assert.deepEqual(caughtUp, isMoved ? [previous] : [], 'the runs at the start')
  for (const { after, replacesAll } of starts) {
    job.runUntil(job.now + (after * changed.periodMs) / 150)
    assert(!job.isOverdue, 'a healthy job is overdue')
    if (replacesAll) job.schedulers = []
    job.add(JSON.stringify(changed))
  }
  job.runUntil(Math.max(...expected))
  assert.deepEqual(job.executed, expected, 'the executed runs')
  assert.deepEqual(job.missed, [], 'the missed runs')
  const warnings = job.takeWarnings()
  const isLogged = warnings.some((each) => each.kind === 'substituted' && each.run === runNameOf(first))
  assert.equal(isLogged, isSubstituted, 'the warning of a substitution')
  return warnings.map(({ kind }) => kind)
}

t.test(
  'after any change, the printed times are executed, and only a run within half a period is skipped',
  async (t) => {
    const seen = new Set<string>()
    const property = fc.property(changes, (change) => {
      for (const kind of play(change)) seen.add(kind)
    })
    await fc.assert(property, { numRuns: runCount(1500) })
    t.same([...seen].sort(), ['moved', 'substituted'])
  },
)
