// Tests the Kubernetes manifests with the documented commands.
import t from 'tap'
import { ownRelease } from '../../src/base/version.ts'
import { commandsBelow } from '../docs/pages.ts'
import { until } from '../support/processes/process-cluster.ts'
import { ContainerNetwork } from './containers.ts'
import { deliverSecrets, startApiServer, startPod } from './kubernetes.ts'
import type { StatefulSet } from './kubernetes.ts'

t.setTimeout(300_000)

const network = await ContainerNetwork.create(t)
await startApiServer(network)

// Treat warnings as errors: applying a StatefulSet that violates the pod security standard only warns.
const strictKubectl = 'kubectl() { command kubectl --warnings-as-errors "$@"; }'
const run = (commands: string): Promise<string> => network.shell(`${strictKubectl}\n${commands}`)
const follow = (...headings: readonly string[]): Promise<string> =>
  run(headings.map((heading) => commandsBelow('docs/operations/install/kubernetes.md', heading)).join(''))
const stored = async (what: string) => JSON.parse(await run(`kubectl -n holdfast get ${what} -o json`))

await follow('Create certificates and keys')
await follow('Start the cluster')
const set: StatefulSet = await stored('statefulset/holdfast')

t.test('the API server that accepted the manifests rejects a misspelled field and a privileged pod', async (t) => {
  const applyWith = (change: string): Promise<string> =>
    run(`kubectl kustomize deploy/kubernetes | sed '${change}' | kubectl apply --dry-run=server -f -`)
  await t.rejects(applyWith('s/readinessProbe/readynessProbe/'), /unknown field/)
  await t.rejects(applyWith('s/runAsNonRoot: true/runAsNonRoot: false/'), /would violate PodSecurity/)
})

t.test(
  'the services and disruption budget select the pods, which start in parallel and resolve before they are ready',
  async (t) => {
    const { labels } = set.spec.template.metadata
    const headless = await stored(`service/${set.spec.serviceName}`)
    t.has(headless.spec, { clusterIP: 'None', publishNotReadyAddresses: true, selector: labels })
    t.has(set.spec, { podManagementPolicy: 'Parallel' })
    t.same((await stored('service/holdfast')).spec.selector, labels)
    t.same((await stored('pdb/holdfast')).spec, { maxUnavailable: 1, selector: { matchLabels: labels } })
    t.equal(set.spec.template.spec.containers[0].image.split(':')[1], ownRelease)
  },
)

t.test('the pods bootstrap a cluster, reload their secrets, and keep a lock through a rolling update', async (t) => {
  await deliverSecrets(network, set)
  const first = await startPod(network, set, 0)
  await until('the first has started', () => first.probe('startupProbe'))
  await t.resolves(first.probe('livenessProbe'), 'alone it is alive')
  await t.rejects(first.probe('readinessProbe'), 'but not ready')
  const pods = [first]
  while (pods.length < set.spec.replicas) pods.push(await startPod(network, set, pods.length))
  for (const pod of pods) await until('it is ready', () => pod.probe('readinessProbe'))

  await follow('Give an application access')
  await t.rejects(follow('Acquire a lock'), /holdfast: .*key/, 'the nodes do not know the key yet')
  await deliverSecrets(network, set)
  t.equal(await until('they know it', () => follow('Acquire a lock')), 'I hold the lock')

  const asAdmin = `HOLDFAST_KEY=${await run('cat secrets/admin.key')} holdfast`
  const { token } = JSON.parse(await first.shell(`${asAdmin} acquire kept --ttl 1h --json`))
  await follow('Prevent a second bootstrap')
  const updated: StatefulSet = await stored('statefulset/holdfast')
  for (const [ordinal, pod] of [...pods.entries()].reverse()) {
    t.equal(await pod.stop('SIGTERM'), 0)
    const next = await startPod(network, updated, ordinal)
    await until('it is ready again', () => next.probe('readinessProbe'))
  }
  t.match(JSON.parse(await first.shell(`${asAdmin} show kept --json`)), { holders: [{ token }] })
})

t.test('an additional pod waits until it is added as a member', async (t) => {
  const fourth = await startPod(network, await stored('statefulset/holdfast'), 3)
  await until('it has started', () => fourth.probe('startupProbe'))
  await t.rejects(fourth.probe('readinessProbe'))
  await follow('Acquire a lock', 'Scale the cluster')
  await t.resolves(until('it is ready', () => fourth.probe('readinessProbe')))
})
