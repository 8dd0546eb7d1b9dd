// A property test of the scheduler's decision, with a model in place of the cluster. It plays many more histories than
// modules/client/features/schedule-faults.slow.test.ts, which runs the real client.
import assert from 'node:assert/strict'
import t from 'tap'
import { closeRun, decide, initialProgress } from '../../../src/scheduling/jobs/decision.ts'
import type { Decision, Progress } from '../../../src/scheduling/jobs/decision.ts'
import { runsNamedMax } from '../../../src/scheduling/jobs/gaps.ts'
import type { History } from '../../../src/scheduling/jobs/history.ts'
import type { Plan } from '../../../src/scheduling/jobs/plan.ts'
import { runNameOf } from '../../../src/scheduling/jobs/timetable.ts'
import type { RunInfo } from '../../../src/client/types/status.ts'
import { fc } from '../../support/fast-check.ts'

const periodMs = 600_000
const epoch = Date.parse('2030-01-01T00:00:00Z')
const timetable = (after: number) => (Math.floor(after / periodMs) + 1) * periodMs
const times = { timetable, expression: null, parse: () => null }
const iso = (time: number) => new Date(time).toISOString()

const who = fc.nat(2)
const scenarios = fc.record({
  jitterMs: fc.constantFrom(0, 70_000),
  catchUpMs: fc.constantFrom(undefined, 0, 2 * periodMs),
  startDeadlineMs: fc.constantFrom(Infinity, 100_000),
  steps: fc.array(
    fc.record({
      afterMs: fc.constantFrom(0, 1_000, 40_000, 290_000, periodMs, 3 * periodMs),
      who,
      kind: fc.constantFrom(
        ...(['decide', 'decide', 'decide', 'cutOff', 'succeed', 'succeed', 'fail'] as const),
        ...(['crash', 'deploy', 'fastClock', 'runNow', 'outage', 'outageAtGrant', 'outageAfterRun'] as const),
      ),
    }),
    { maxLength: 40, size: 'max' },
  ),
})
type Scenario = typeof scenarios extends fc.Arbitrary<infer Value> ? Value : never

interface Scheduler {
  readonly plan: Plan
  readonly aheadMs: number
  progress: Progress
}

/** One job with its lock and its schedulers. Work hangs until a step ends it. */
class Model {
  now = epoch - 1_000
  runs: RunInfo[] = []
  dueAt: number | null = null
  requested: string[] = []
  readonly reported = new Set<string>()
  readonly schedulers: Scheduler[] = []
  #holder: Scheduler | null = null
  #tokens = 0
  /** Whether the next grant stays unconfirmed, or its scheduler makes no further decision. */
  #nextGrant: 'normal' | 'unconfirmed' | 'blocking' = 'normal'
  readonly #scenario: Scenario

  constructor(scenario: Scenario) {
    this.#scenario = scenario
  }

  start(aheadMs = 0): Scheduler {
    const { jitterMs, catchUpMs, startDeadlineMs } = this.#scenario
    const startOf = (planned: number) => planned + jitterMs
    const plan = { ...times, startOf, startedAt: this.now + aheadMs, catchUpMs, startDeadlineMs }
    return { plan, aheadMs, progress: initialProgress(plan) }
  }

  decide(scheduler: Scheduler, { isCutOff = false, isStopping = false } = {}): Decision {
    const { runs, dueAt, requested } = this
    const schedule = dueAt === null ? null : { dueAt: iso(dueAt), overdue: false, requested }
    const history: History = { runs, schedule, isPartial: false }
    const observation = {
      now: this.now + scheduler.aheadMs,
      history: isCutOff ? 'unavailable' : history,
      isStopping,
    } as const
    const decision = decide(scheduler.plan, scheduler.progress, observation)
    assert(decision.wakeAt > observation.now, 'the scheduler would spin')
    assert.deepEqual(
      decide(scheduler.plan, decision.progress, observation).missed.filter(({ reason }) => reason !== 'stopped'),
      [],
      'a report repeats',
    )
    scheduler.progress = decision.progress
    for (const { reason, runs: names } of decision.missed)
      for (const name of names) {
        assert(reason !== 'late' || this.stateOf(name) !== 'done', `the completed run ${name} was reported`)
        // A report from a host with a wrong clock cannot stand for a run that is not yet due.
        if (Date.parse(name) <= this.now) this.reported.add(name)
      }
    if (decision.announce !== undefined) this.dueAt = decision.announce
    if (decision.request !== null) this.#request(scheduler, decision.request.run, observation.now)
    return decision
  }

  #request(scheduler: Scheduler, name: string, now: number): void {
    const sinceMs = now - Date.parse(name)
    const isExhaustedExtra = name.endsWith('+00:00') && this.stateOf(name) === 'given_up'
    assert(
      this.requested.includes(name) || isExhaustedExtra || (sinceMs >= 0 && sinceMs < periodMs),
      `run ${name} is outside its period`,
    )
    const earlier = this.runs.find((run) => run.name === name)
    assert(earlier?.state !== 'done', `the completed run ${name} was requested`)
    if (earlier?.state === 'given_up') {
      if (Date.parse(name) <= this.now) this.reported.add(name)
      scheduler.progress = closeRun(scheduler.progress, name, earlier.token)
      // A scheduler decides again as soon as its request has ended.
      this.decide(scheduler)
    } else if (this.#holder === null) {
      this.#holder = scheduler
      const attempt = { attempt: (earlier?.attempt ?? 0) + 1, maxAttempts: 2, token: ++this.#tokens, owner: null }
      const others = this.runs.filter((run) => run !== earlier)
      const unconfirmed = this.#nextGrant === 'unconfirmed'
      this.runs = [{ name, state: 'running', startedAt: iso(this.now), unconfirmed, ...attempt }, ...others]
      // A scheduler decides again as soon as its work has started.
      if (this.#nextGrant !== 'blocking') this.decide(scheduler)
    }
  }

  /** All schedulers end, and their successors start some periods later. */
  #outage(last: Scheduler, kind: 'outage' | 'outageAtGrant' | 'outageAfterRun'): void {
    this.endWork(false)
    const { runs } = this
    this.#nextGrant = kind === 'outageAtGrant' ? 'unconfirmed' : 'blocking'
    if (kind !== 'outage') this.decide(last)
    this.#nextGrant = 'normal'
    if (kind === 'outageAtGrant') {
      this.runs = runs
      this.#holder = null
    } else this.endWork(true)
    this.now += 2.5 * periodMs
    for (const index of this.schedulers.keys()) this.schedulers[index] = this.start()
  }

  endWork(isDone: boolean, of = this.#holder): void {
    const [run, ...others] = this.runs
    if (of === null || of !== this.#holder || run === undefined) return
    const state = isDone ? 'done' : run.attempt < run.maxAttempts ? 'failed' : 'given_up'
    this.runs = [{ ...run, state, endedAt: iso(this.now) }, ...others]
    if (state !== 'failed') this.requested = this.requested.filter((name) => name !== run.name)
    if (isDone) of.progress = closeRun(of.progress, run.name)
    this.#holder = null
  }

  step({ afterMs, who: index, kind }: Scenario['steps'][number]): void {
    this.now += afterMs
    const scheduler = this.schedulers[index] ?? assert.fail()
    if (kind === 'decide' || kind === 'cutOff') this.decide(scheduler, { isCutOff: kind === 'cutOff' })
    else if (kind === 'succeed' || kind === 'fail') this.endWork(kind === 'succeed')
    else if (kind === 'outage' || kind === 'outageAtGrant' || kind === 'outageAfterRun') this.#outage(scheduler, kind)
    else if (kind === 'runNow') {
      const name = `${iso(this.now).slice(0, 19)}+00:00`
      if (this.stateOf(name) === undefined && !this.requested.includes(name)) this.requested = [...this.requested, name]
    } else if (kind === 'fastClock') {
      const fast = this.start(2 * periodMs)
      this.decide(fast)
      this.endWork(true, fast)
      // The wrong announcement lasts only until another scheduler next reads the job.
      this.decide(scheduler)
    } else {
      if (kind === 'deploy') this.decide(scheduler, { isStopping: true })
      this.endWork(false, scheduler)
      this.schedulers[index] = this.start()
    }
  }

  stateOf(name: string): RunInfo['state'] | undefined {
    return this.runs.find((run) => run.name === name)?.state
  }
}

function play(scenario: Scenario): void {
  const model = new Model(scenario)
  model.schedulers.push(model.start(), model.start(), model.start())
  for (const scheduler of model.schedulers) model.decide(scheduler)
  for (const step of scenario.steps) model.step(step)
  const end = model.now
  const extra = model.requested
  for (let round = 0; round < 3 + extra.length; round++) {
    for (const scheduler of model.schedulers) {
      model.decide(scheduler)
      model.endWork(true)
    }
    model.now = timetable(model.now) + scenario.jitterMs
  }
  for (let time = epoch; time <= end; time += periodMs) {
    const name = runNameOf(time)
    assert(model.stateOf(name) === 'done' || model.reported.has(name), `run ${name} was not done or reported`)
  }
  assert.deepEqual(model.requested, [], 'a requested run was not executed')
  assert.equal(model.dueAt, model.now, 'the cluster does not know when the next run is due')
}

t.test('every due run is completed or reported, whatever the schedulers, their clocks and the work do', async (t) => {
  await t.resolves(fc.assert(fc.property(scenarios, play), { numRuns: 300 }))
})

t.test('a report has the true range of missed runs, and names as many as it can', async (t) => {
  const plan = { ...times, startOf: (time: number) => time, startedAt: epoch - 1, catchUpMs: 0, startDeadlineMs: 1e9 }
  for (const count of [149, runsNamedMax, runsNamedMax + 1, 1e6]) {
    const history = { runs: [], isPartial: false }
    const { missed } = decide(plan, initialProgress(plan), {
      now: epoch + count * periodMs,
      history,
      isStopping: false,
    })
    t.same(
      missed.map(({ runs, isAbridged }) => [runs.length, runs[0], runs.at(-1), isAbridged]),
      [
        [
          Math.min(count, runsNamedMax),
          runNameOf(epoch),
          runNameOf(epoch + (count - 1) * periodMs),
          count > runsNamedMax,
        ],
      ],
    )
  }
})
