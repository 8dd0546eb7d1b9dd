// Runs the examples whose holders must keep a lock with a TTL of a few seconds.
import t from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { testExample } from '../../support/docs/run-example.ts'

const shared = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }

t.jobs = 2

testExample(t, 'leader-election', 'nobody leads any more, and there was never more than one leader', shared)
testExample(t, 'nightly-job', 'the job ran once', shared)
testExample(t, 'split-brain', 'Only the majority granted a lock, and there were never two holders.')
