// Runs the examples whose holders must keep a lock with a TTL of two or three seconds. Each asserts its own result.
import t from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { runExample } from './run-example.ts'

const shared = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }

t.jobs = 2

for (const [name, claim] of [
  ['leader-election', 'nobody leads any more, and there was never more than one leader'],
  ['nightly-job', 'the job ran once'],
] as const) {
  t.test(`the example ${name} does what it claims`, async (t) => {
    const { code, said } = await runExample(name, shared)
    t.equal(code, 0, said)
    t.match(said, claim)
  })
}
