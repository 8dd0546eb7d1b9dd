// Repeats the cases of alerts.test.yml in a Prometheus that also scrapes a healthy cluster.
import t from 'tap'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { testRules } from '../../support/rule-tests.ts'
import type { Clusters } from '../../support/rule-tests.ts'

const alertsFile = join(root, 'docs/monitoring/alerts.yml')

const besideOthers: Record<string, Clusters> = {
  'another job': { failing: { job: 'holdfast-staging' }, healthy: [{ job: 'holdfast' }] },
  'another namespace': {
    failing: { job: 'holdfast', namespace: 'production' },
    healthy: [{ job: 'holdfast', namespace: 'staging' }],
  },
}
for (const [other, clusters] of Object.entries(besideOthers))
  t.test(`a healthy cluster in ${other} neither hides an alert nor raises one`, async (t) => {
    const { status, output } = testRules({ rules: alertsFile, directory: t.testdir(), ...clusters })
    t.equal(status, 0, output)
  })
