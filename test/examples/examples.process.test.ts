// Runs the examples that work with any timing. Each asserts its own result. The PostgreSQL example runs in test/guards-real.
import t from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { runExample } from './run-example.ts'

const shared = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }

for (const [name, claim, environment] of [
  ['shell-section', 'with holdfast run, 8 deposits make 8', shared],
  ['queue-workers', 'partition-5: ', shared],
  ['python', '12 increments make 12', {}],
] as const) {
  t.test(`the example ${name} does what it claims`, async (t) => {
    const { code, said } = await runExample(name, environment)
    t.equal(code, 0, said)
    t.match(said, claim)
  })
}

t.test('an unknown example is rejected with the names of the existing ones', async (t) => {
  const { code, said } = await runExample('no-such-example')
  t.equal(code, 2)
  t.match(said, 'leader-election')
})
