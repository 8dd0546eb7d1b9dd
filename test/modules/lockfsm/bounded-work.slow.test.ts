// The work of an entry must not grow with the table. The property plays the same plan in a small table and in one that
// has 16 times as much of everything. Both exceed the budget, so their entries are charged for the same work. A function
// that scans records therefore takes 16 times as many steps in the large table, and a binary search about twice as many.
import { deepStrictEqual, ok } from 'node:assert'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { fromRoot } from '../../support/checkout.ts'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import { anyPlan, backoffsPlan, fullPlan } from './large-table-plans.ts'
import { scaleMax } from './large-tables.ts'
import type { Plan } from './large-tables.ts'
import type { CountedEntry } from './step-counter.ts'

const growthMax = 3
/** For functions that hardly run in the small table. */
const slackSteps = 64

// V8 omits a function from its report if it ran only as optimized code, so the optimizing compilers are turned off. The
// empty environment keeps the coverage recorder of the test run away from the counters.
const counter = fork(fromRoot('test/modules/lockfsm/step-counter.ts'), {
  execArgv: ['--max-opt=1'],
  env: {},
  serialization: 'advanced',
})
t.teardown(() => void counter.kill())

async function countSteps(plan: Plan, scale: number): Promise<readonly CountedEntry[]> {
  counter.send({ plan, scale })
  const [entries] = await once(counter, 'message')
  return entries
}

/** Describes each function whose steps in an entry of the large table are far above its most in the small one. */
function findGrowth(small: readonly CountedEntry[], large: readonly CountedEntry[]): readonly string[] {
  const found = new Map<string, string>()
  for (const { time, steps, exemptSteps } of large) {
    ok(steps.size > 50, 'the steps of an entry are counted')
    for (const [name, count] of steps) {
      const before = Math.max(...small.map((entry) => entry.steps.get(name) ?? 0))
      if (count > growthMax * before + slackSteps + exemptSteps && !found.has(name))
        found.set(name, `${name} takes ${count} steps instead of ${before} in an entry at ${time} ms`)
    }
  }
  return [...found.values()]
}

t.test('the counts do not change once the code is hot', async (t) => {
  const cold = await countSteps(fullPlan, 1)
  await countSteps(fullPlan, 4)
  deepStrictEqual(await countSteps(fullPlan, 1), cold)
  t.pass()
})

t.test('H74 the steps of an entry do not grow with anything that its budget does not charge', async (t) => {
  await fc.assert(
    fc.property(anyPlan, async (plan) => {
      deepStrictEqual(findGrowth(await countSteps(plan, 1), await countSteps(plan, scaleMax)), [])
    }),
    { examples: [[fullPlan], [backoffsPlan]], numRuns: 1 + runCount(5) },
  )
  t.pass()
})
