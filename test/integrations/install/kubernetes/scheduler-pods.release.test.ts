// Rolls out the manual's Deployment of `holdfast schedule` during a run.
import t from 'tap'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { executedOnce, Ledger } from '../../../search/drill/ledger.ts'
import { recipe } from '../../../search/drill/recipes.ts'
import { dailyAt, inSeconds, minutesAgo, passingOf } from '../../../search/drill/times.ts'
import { commandsBelow } from '../../../support/docs/pages.ts'
import { KubernetesCluster } from './cluster.ts'

t.setTimeout(900_000)

const cluster = await KubernetesCluster.start(t, { machines: 1, aliases: ['registry.example/app:1.0'] })
const { kubectl, namespaces, pods, shell } = cluster
const admin =
  'export HOLDFAST_KEY_FILE=admin.key HOLDFAST_CA_FILE=ca.pem HOLDFAST_ENDPOINTS=https://holdfast.holdfast.svc:7100'

/** Adds a volume for the work and its ledger to the manifest. */
const volume = {
  'volumeMounts:': 'volumeMounts:\n            - { name: app, mountPath: /opt/app }',
  'volumes:': `volumes:\n        - { name: app, hostPath: { path: ${join(namespaces.directory, 'app')} } }`,
}

t.test('a run outlasts the default grace period of 30 seconds in a rollout', { timeout: 600_000 }, async (t) => {
  const page = 'docs/operations/install/helm.md'
  await shell(commandsBelow(page, 'Install').replace('--wait', '--wait --set separateMachines=false'))
  await shell(`${admin}\n${commandsBelow(page, 'Give an application access')}`)
  await kubectl('create secret generic billing-holdfast --from-file=billing.key --from-file=ca.pem')
  const ledger = new Ledger(namespaces.pathOf('app'))
  chmodSync(join(ledger.directory, 'ledger'), 0o666)
  ledger.holdRuns()

  const run = minutesAgo(1)
  const manifest = recipe({ heading: 'Kubernetes', language: 'yaml' }, { '30 2 * * *': dailyAt(run), ...volume })
  writeFileSync(namespaces.pathOf('report.yaml'), manifest)
  await kubectl('apply -f report.yaml')
  await kubectl('rollout status deployment/report --timeout=5m')
  await ledger.awaitRun('started', run)

  await kubectl('rollout restart deployment/report')
  await kubectl('rollout status deployment/report --timeout=5m')
  await passingOf(inSeconds(35))
  t.equal(pods.deletions().length, 1, 'only the standby has exited')
  ledger.letRunsFinish()
  await pods.takeDeletions(2)
  const runs = await shell(`${admin}; holdfast runs billing/report --json`)
  t.match(JSON.parse(runs), { runs: [{ state: 'done', attempt: 1 }] })
  t.same(ledger.runs(), executedOnce(run))
})
