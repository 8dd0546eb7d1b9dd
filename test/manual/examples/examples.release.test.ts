// Runs the longer examples that work with any timing.
import t from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { testExample } from '../../support/docs/run-example.ts'

const shared = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }

testExample(t, 'shell-section', 'with holdfast run, 8 deposits make 8', shared)
testExample(t, 'python', '12 increments make 12')
testExample(t, 'http-session', 'released report', shared)
testExample(t, 'python-workers', 'berta took over all 4 shards', shared)
