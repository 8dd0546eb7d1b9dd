// A history that no client could survive would be a false alarm, so these tests check what every seed promises.
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { clientNames, drawPlan, faults, outageMaxMs } from './plan.ts'
import { closedConnectionMaxMs } from './resources.ts'

const plans = Array.from({ length: 50 }, (_, seed) => drawPlan(seed))

t.test('in every phase, one node is healthy and has no outage', async (t) => {
  const stranded = plans.flatMap(({ outages, histories }) =>
    histories.filter(({ phases }) =>
      phases.some((phase) => {
        const untilMs = phase === phases.at(-1) ? Infinity : phase.untilMs
        const down = outages.filter(({ atMs }) => Math.max(atMs, phase.fromMs) < Math.min(atMs + outageMaxMs, untilMs))
        return phase.endpoints.every(({ kind }, index) => kind !== 'healthy' || down.some(({ node }) => node === index))
      }),
    ),
  )
  t.same(stranded, [])
})

t.test('outages never overlap, so the cluster keeps its quorum', async (t) => {
  const overlapping = plans.filter(({ outages }) =>
    outages.some(({ atMs }, index) => atMs + outageMaxMs > (outages[index + 1]?.transferAtMs ?? Infinity)),
  )
  t.same(overlapping, [])
})

t.test('every phase outlasts the TTL', async (t) => {
  const hurried = plans
    .flatMap(({ histories }) => histories)
    .filter(({ ttlMs, phases }) => phases.some(({ fromMs, untilMs }) => untilMs - fromMs <= ttlMs))
  t.same(hurried, [])
})

t.test(
  'the seed of the release tier draws every fault, both TTLs, sessions and every kind of call for each client',
  async (t) => {
    for (const name of clientNames) {
      const histories = drawPlan(1).histories.filter(({ client }) => client === name)
      const phases = histories.flatMap(({ phases }) => phases)
      const kinds = phases.flatMap(({ endpoints, calls }) => [...endpoints, ...calls]).map(({ kind }) => kind)
      t.same(
        new Set(kinds),
        new Set([...faults, 'healthy', 'burst', 'wait', ...(name === 'cli' ? [] : ['churn'])]),
        name,
      )
      t.same(new Set(histories.map(({ ttlMs }) => ttlMs)), new Set([10_000, 30_000]), name)
      t.equal(histories.filter(({ usesSession }) => usesSession).length, name === 'cli' ? 0 : 3, name)
    }
  },
)

t.test('a history lasts long enough to show what its churn has leaked', async (t) => {
  const short = plans
    .flatMap(({ histories }) => histories)
    .filter(({ phases }) => {
      const churn = phases.flatMap(({ calls }) => calls).find((call) => call.kind === 'churn')
      return churn !== undefined && phases.every(({ untilMs }) => untilMs <= churn.untilMs + closedConnectionMaxMs)
    })
  t.same(short, [])
})

t.test('a seed always draws the same plan', async (t) => {
  t.ok(isDeepStrictEqual(drawPlan(7), plans[7]))
  t.notOk(isDeepStrictEqual(plans[7], plans[8]))
})
