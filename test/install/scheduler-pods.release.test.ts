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

/** Continues the manifest with a volume for the work and its ledger. */
const volume = `
          volumeMounts: [{ name: app, mountPath: /opt/app }]
      volumes: [{ name: app, persistentVolumeClaim: { claimName: app } }]
`
const claim = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'app' },
  spec: { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Mi' } } },
}

t.test('a run outlasts the default grace period of 30 seconds in a rollout', { timeout: 600_000 }, async (t) => {
  const node = await network.start({
    host: 'holdfast.example',
    variables: { HOLDFAST_ID: 'n1', HOLDFAST_MEMBERS: 'n1=127.0.0.1:7200' },
    mounts: [{ source: 'data', target: '/var/lib/holdfast' }],
  })
  await kubectl('create namespace holdfast')
  await kubectl(`apply -f - <<<'${JSON.stringify(claim)}'`)
  const ledger = new Ledger(join(network.directory, await kubelet.volumeOf('app')))
  chmodSync(join(ledger.directory, 'ledger'), 0o666)
  ledger.holdRuns()

  const run = minutesAgo(1)
  const manifest = recipe({ heading: 'Kubernetes', language: 'yaml' }, { '30 2 * * *': dailyAt(run) })
  writeFileSync(join(network.directory, 'report.yaml'), manifest + volume)
  await kubectl('apply -f report.yaml')
  await kubectl('rollout status deployment/report --timeout=5m')
  await ledger.awaitRun('started', run)

  await kubectl('rollout restart deployment/report')
  await kubectl('rollout status deployment/report --timeout=5m')
  await passingOf(inSeconds(35))
  t.equal(kubelet.terminations.length, 1, 'only the standby has exited')
  ledger.letRunsFinish()
  await until('both old pods are gone', async () => kubelet.terminations.length === 2)
  t.match(JSON.parse(await node.shell('holdfast runs report --json')), { runs: [{ state: 'done', attempt: 1 }] })
  t.same(ledger.runs(), executedOnce(run))
})
