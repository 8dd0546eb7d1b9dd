// Runs the programs of the manual's page on TLS and access keys, with their real timeouts.
import t from 'tap'
import { programsBelow } from './programs.ts'
import { billing, startSecureCluster } from './secure-cluster.ts'

t.test("the guide's programs work with TLS and a key", async (t) => {
  const { n1, n2, caFile, asAdmin, moveLeaderTo, run } = await startSecureCluster(t)
  await moveLeaderTo(n1)
  const environment = { HOLDFAST_CA_FILE: caFile, HOLDFAST_KEY: billing.key }
  const results = await Promise.all(programsBelow('TLS and access keys').map((each) => run(t, each, environment).ended))
  t.same(results, [
    { code: 0, output: 'OK', errors: '' },
    { code: 0, output: 'True', errors: '' },
  ])
  t.match((await asAdmin(n2, '/v1/locks/billing:report')).body, { holders: [{ identity: 'billing' }] })
})
