// Runs one example; the release tier has the others. The PostgreSQL example runs in test/integrations/stores.
import t from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { runExample, testExample } from '../../support/docs/run-example.ts'

const shared = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }

testExample(t, 'queue-workers', 'partition-5: ', shared)

t.test('an unknown example is rejected with the names of the existing ones', async (t) => {
  const { code, said } = await runExample('no-such-example')
  t.equal(code, 2)
  t.match(said, 'leader-election')
})
