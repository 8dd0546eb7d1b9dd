// Rolls out the manual's Deployment of `holdfast schedule` during a run, under the real controllers.
import t from 'tap'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { executedOnce, Ledger } from '../drill/ledger.ts'
import { recipe } from '../drill/recipes.ts'
import { dailyAt, inSeconds, minutesAgo, passingOf } from '../drill/times.ts'
import { until } from '../support/processes/process-cluster.ts'
import { ContainerNetwork } from './containers.ts'
import { Kubelet } from './kubelet.ts'
import { startControlPlane } from './kubernetes.ts'

t.setTimeout(900_000)

const network = await ContainerNetwork.create(t)
const kubelet = new Kubelet(network, await startControlPlane(network))
t.teardown(() => kubelet.stop())
const kubectl = (words: string): Promise<string> => network.shell(`kubectl -n holdfast ${words}`)

/** Adds a volume for the work and its ledger to the manifest. */
const volume = {
  'volumeMounts:': 'volumeMounts:\n            - { name: app, mountPath: /opt/app }',
  'volumes:': 'volumes:\n        - { name: app, persistentVolumeClaim: { claimName: app } }',
}
const claim = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'app' },
  spec: { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Mi' } } },
}

t.test('a run outlasts the default grace period of 30 seconds in a rollout', { timeout: 600_000 }, async (t) => {
  const host = 'holdfast.holdfast.svc'
  await network.shell(`holdfast tls ca --dir node-files; holdfast tls cert n1 --host ${host} --dir node-files
    holdfast key add billing --hold billing/ --file node-files/access.json >billing.key; chmod -R a+rX node-files`)
  await network.start({
    host,
    variables: {
      HOLDFAST_ID: 'n1',
      HOLDFAST_MEMBERS: 'n1=127.0.0.1:7200',
      HOLDFAST_PEER_LISTEN: '127.0.0.1:7200',
      HOLDFAST_HTTP_CERT: '/etc/holdfast/n1.pem',
      HOLDFAST_HTTP_KEY: '/etc/holdfast/n1.key',
      HOLDFAST_ACCESS_FILE: '/etc/holdfast/access.json',
    },
    mounts: [
      { source: 'data', target: '/var/lib/holdfast' },
      { source: 'node-files', target: '/etc/holdfast' },
    ],
  })
  await kubectl('create namespace holdfast')
  await kubectl('create secret generic billing-holdfast --from-file=billing.key --from-file=node-files/ca.pem')
  await kubectl(`apply -f - <<<'${JSON.stringify(claim)}'`)
  const ledger = new Ledger(join(network.directory, await kubelet.volumeOf('app')))
  chmodSync(join(ledger.directory, 'ledger'), 0o666)
  ledger.holdRuns()

  const run = minutesAgo(1)
  const manifest = recipe({ heading: 'Kubernetes', language: 'yaml' }, { '30 2 * * *': dailyAt(run), ...volume })
  writeFileSync(join(network.directory, 'report.yaml'), manifest)
  await kubectl('apply -f report.yaml')
  await kubectl('rollout status deployment/report --timeout=5m')
  await ledger.awaitRun('started', run)

  await kubectl('rollout restart deployment/report')
  await kubectl('rollout status deployment/report --timeout=5m')
  await passingOf(inSeconds(35))
  t.equal(kubelet.terminations.length, 1, 'only the standby has exited')
  ledger.letRunsFinish()
  await until('both old pods are gone', async () => kubelet.terminations.length === 2)
  const runs = await network.shell(`export HOLDFAST_KEY_FILE=billing.key HOLDFAST_CA_FILE=node-files/ca.pem
    holdfast runs billing/report --json --endpoints https://${host}:7100`)
  t.match(JSON.parse(runs), { runs: [{ state: 'done', attempt: 1 }] })
  t.same(ledger.runs(), executedOnce(run))
})
