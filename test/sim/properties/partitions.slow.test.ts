// The central property of a lock store. Under any sequence of partitions, crashes, pauses, restarts and client retries,
// no two clients hold a lock at once, tokens increase, acknowledged grants survive, and the healed cluster grants
// again. PARTITIONS=5000 runs more schedules than the default; PARTITIONS_SEED replays those of a failure.
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import t from 'tap'
import { runSchedule, ScheduleFailed } from './run.ts'
import { describe, schedules } from './schedule.ts'
import type { Schedule, Step } from './schedule.ts'

const count = Number(process.env['PARTITIONS'] ?? runCount(120))
const given = process.env['PARTITIONS_SEED']
// A long run, or shrinking a failure, exceeds tap's time limit for a test.
t.setTimeout(process.env['PARTITIONS'] === undefined ? 240_000 : 0)

t.test(`S1 S2 S3 L3: ${count} schedules of partitions violate no guarantee, and every cluster recovers`, async (t) => {
  const drawn = new Map<Step['kind'], number>()
  let [leaders, grants, answers] = [0, 0, 0]
  const property = fc.property(schedules, (schedule) => {
    const result = runSchedule(schedule)
    for (const { kind } of schedule.steps) drawn.set(kind, (drawn.get(kind) ?? 0) + 1)
    leaders += result.leaders
    grants += result.grants
    answers += result.calls.filter(({ tracked }) => tracked.repliedAt < Infinity).length
  })
  const details = fc.check(property, { numRuns: count, ...(given === undefined ? {} : { seed: Number(given) }) })
  if (details.failed) {
    const { message, report } = failureReportOf(details)
    t.fail(message, report)
    return
  }
  t.comment(`${leaders} leaders, ${grants} grants, ${answers} answers; ${JSON.stringify(Object.fromEntries(drawn))}`)
  t.ok(grants > 0.8 * count, 'locks were granted')
  t.ok(leaders > 1.3 * count, 'leaders changed')
})

/**
 * Builds a failure report: the violation, how to reproduce it, the steps in words, and a script for test/sim/histories.
 */
function failureReportOf({ seed, numRuns, numShrinks, counterexample, errorInstance }: fc.RunDetails<[Schedule]>) {
  if (!(errorInstance instanceof ScheduleFailed)) throw errorInstance
  const { message, script } = errorInstance
  const steps = counterexample?.[0].steps.map(describe) ?? []
  return { message, report: { again: `PARTITIONS_SEED=${seed}`, numRuns, numShrinks, steps, script } }
}
