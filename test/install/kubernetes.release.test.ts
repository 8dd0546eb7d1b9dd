// Tests the Kubernetes manifests with the documented commands, under the real StatefulSet and disruption controllers.
// Each test depends on the state that the previous one left.
import t from 'tap'
import { ownRelease } from '../../src/base/version.ts'
import { commandsBelow } from '../support/docs/pages.ts'
import { until } from '../support/processes/process-cluster.ts'
import { ContainerNetwork } from './containers.ts'
import { holdLock } from './holder.ts'
import { Kubelet } from './kubelet.ts'
import { startControlPlane } from './kubernetes.ts'

t.setTimeout(1_800_000)

const network = await ContainerNetwork.create(t)
const kubelet = new Kubelet(network, await startControlPlane(network))
t.teardown(() => kubelet.stop())

const run = network.shell
const commands = (heading: string): string => commandsBelow('docs/operations/install/kubernetes.md', heading)
const follow = (...headings: readonly string[]): Promise<string> => run(headings.map(commands).join(''))
const kubectl = (words: string): Promise<string> => run(`kubectl -n holdfast ${words}`)
const stored = async (what: string) => JSON.parse(await kubectl(`get ${what} -o json`))
const applyWith = (change: string, flags = ''): Promise<string> =>
  run(`kubectl kustomize deploy/kubernetes | sed '${change}' | kubectl apply ${flags} -f -`)
const onDelete = '/rollingUpdate:/,+1d; s/type: RollingUpdate/type: OnDelete/'
const setTag = (tag: string): Promise<string> =>
  run(`sed -i 's/newTag: .*/newTag: ${tag}/' deploy/kubernetes/kustomization.yaml; kubectl apply -k deploy/kubernetes`)

const pods = ['holdfast-0', 'holdfast-1', 'holdfast-2'] as const
const tags = () => pods.map((pod) => kubelet.imageOf(pod)?.split(':')[1])
const ready = (...names: readonly string[]) =>
  until(`${names.join()} are ready`, async () => names.every((name) => kubelet.isReady(name)))
const asAdmin = async (pod: string, command: string): Promise<string> =>
  kubelet.container(pod).shell(`HOLDFAST_KEY=${await run('cat secrets/admin.key')} holdfast ${command}`)
const stoppedCleanly = (...names: readonly string[]) => names.map((name) => `${name} exited with 0`)
const rolledOut = () => kubectl('rollout status statefulset/holdfast --timeout=5m')
const logs = (pod: string, text: string) =>
  until(`${pod} logs "${text}"`, async () => kubelet.container(pod).log().includes(text))
let releaseLock = async (): Promise<string> => 'never held'

await follow('Create certificates and keys')

t.test('the API server rejects a misspelled field and a privileged pod', async (t) => {
  await t.rejects(applyWith('s/readinessProbe/readynessProbe/', '--dry-run=server'), /unknown field/)
  await t.rejects(applyWith('s/runAsNonRoot: true/runAsNonRoot: false/', '--dry-run=server'), /violate PodSecurity/)
})

t.test('the pods bootstrap a cluster and reload their secrets', async (t) => {
  kubelet.broken.add('holdfast-0')
  // Earlier manifests had another update strategy.
  await applyWith(onDelete)
  t.same((await stored('statefulset/holdfast')).spec.updateStrategy, { type: 'OnDelete' })
  await until('holdfast-2 starts without holdfast-0', () => kubelet.probe('holdfast-2', 'startupProbe'))
  t.ok(await kubelet.probe('holdfast-2', 'livenessProbe'), 'before the bootstrap a node is alive')
  t.notOk(await kubelet.probe('holdfast-2', 'readinessProbe'), 'but not ready')
  kubelet.broken.clear()
  t.match(await follow('Start the cluster'), /roll out complete|rolling update complete/)
  t.same(tags(), [ownRelease, ownRelease, ownRelease])

  await run(`kubectl -n holdfast patch secret holdfast-access -p '{"stringData": {"k8s-keys.json": "{}"}}'`)
  await follow('Give an application access')
  t.same(Object.keys((await stored('secret/holdfast-access')).data), ['access.json', 'k8s-keys.json'])
  await t.rejects(follow('Acquire a lock'), /holdfast: .*key/, 'the nodes do not know the key yet')
  await kubelet.deliverSecrets()
  t.equal(await until('they know it', () => follow('Acquire a lock')), 'I hold the lock')
  await asAdmin('holdfast-0', 'acquire kept --ttl 1h --owner before-the-updates')
  releaseLock = await holdLock(run, commands('Acquire a lock'))
})

t.test('the services select the pods, which resolve before they are ready, and the console works', async (t) => {
  const { serviceName, selector } = (await stored('statefulset/holdfast')).spec
  const labels = selector.matchLabels
  const headless = await stored(`service/${serviceName}`)
  t.has(headless.spec, { clusterIP: 'None', publishNotReadyAddresses: true, selector: labels })
  t.same((await stored('service/holdfast')).spec.selector, labels)
  for (const host of ['holdfast.holdfast.svc:7100', 'holdfast.holdfast.svc.cluster.local:7100'])
    await t.resolves(
      run(`curl -fsX POST --cacert secrets/web/ca.pem --oauth2-bearer $(cat secrets/admin.key) \
        --connect-to ::holdfast-0.nodes.holdfast.svc: -H 'origin: https://${host}' https://${host}/v1/sessions`),
    )
})

t.test('`kubectl rollout restart` replaces one pod after the other', async (t) => {
  await kubectl('rollout restart statefulset/holdfast')
  await rolledOut()
  t.same(kubelet.terminations.splice(0), stoppedCleanly('holdfast-2', 'holdfast-1', 'holdfast-0'))
})

t.test('an update while one pod is down stops no other pod, and the waiting pod stays in DNS', async (t) => {
  kubelet.broken.add('holdfast-1')
  kubelet.unreported.add('holdfast-1')
  await kubelet.crash('holdfast-1')
  await run(`sed -i '/HOLDFAST_JOIN/,+1s/# //' deploy/kubernetes/stateful-set.yaml`)
  await run(`sed -i 's/^# components/components/' deploy/kubernetes/kustomization.yaml`)
  await setTag('second')
  await logs('holdfast-2', 'would lose its quorum without it: holdfast-1 is down')
  // Cluster DNS publishes the ready endpoints of a headless service.
  const endpoint = await until('the endpoint is terminating', async () => {
    const { items } = await stored('endpointslices -l kubernetes.io/service-name=nodes')
    const endpoints = items.flatMap((slice: { endpoints: object[] | null }) => slice.endpoints ?? [])
    return endpoints.find((each: { conditions: { terminating: boolean } }) => each.conditions.terminating) ?? null
  })
  t.has(endpoint, { hostname: 'holdfast-2', conditions: { ready: true, serving: true } })

  kubelet.unreported.clear()
  await until('no drain is allowed', async () => (await stored('pdb/holdfast')).status.disruptionsAllowed === 0)
  const drain = `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "holdfast-0"}}' |
    kubectl create --raw /api/v1/namespaces/holdfast/pods/holdfast-0/eviction -f -`
  await t.rejects(run(drain), /disruption budget/)
  t.match(await asAdmin('holdfast-2', 'show kept'), 'before-the-updates', 'the terminating pod still serves')
  t.same(kubelet.terminations, [])

  await kubectl('delete pod holdfast-1')
  kubelet.broken.clear()
  await rolledOut()
  t.same(kubelet.terminations.splice(0), ['holdfast-1 was not running', ...stoppedCleanly('holdfast-2', 'holdfast-0')])
  t.same(tags(), ['second', 'second', 'second'])
})

t.test(
  'a bad image and a misspelled variable each stop at the first pod, and the next update repairs it',
  async (t) => {
    kubelet.broken.add('registry.example/holdfast:bad')
    await setTag('bad')
    await until('the update has reached holdfast-2', async () => tags()[2] === 'bad')
    await t.rejects(kubectl('rollout status statefulset/holdfast --timeout=3s'), /timed out/)
    t.same(kubelet.terminations.splice(0), stoppedCleanly('holdfast-2'))

    await applyWith('s/HOLDFAST_ACCESS_FILE/HOLDFAST_ACCES_FILE/; s/holdfast:bad/holdfast:misspelled/')
    await logs('holdfast-2', 'serves no clients')
    await t.rejects(kubectl('rollout status statefulset/holdfast --timeout=3s'), /timed out/)
    t.same(kubelet.terminations.splice(0), ['holdfast-2 was not running'])

    await setTag('third')
    await until('the update has reached holdfast-1', async () => tags()[1] === 'third')
    await run(`sed -i 's/newTag: .*/newTag: fourth/' deploy/kubernetes/kustomization.yaml`)
    await follow('Update the cluster')
    t.same(tags(), ['fourth', 'fourth', 'fourth'], 'an update may also arrive during another')
  },
)

t.test('pods that are deleted at the same time stop one after the other', async (t) => {
  for (const deleted of [pods.slice(0, 2), pods]) {
    kubelet.terminations.length = 0
    await kubectl(`delete pod ${deleted.join(' ')}`)
    t.same(kubelet.terminations.toSorted(), stoppedCleanly(...deleted))
    await rolledOut()
  }
})

t.test('rollout.sh works with both update strategies', async (t) => {
  await applyWith(`${onDelete}; s/holdfast:fourth/holdfast:fifth/`)
  t.match(await run('deploy/kubernetes/rollout.sh'), /replacing holdfast-2.*all 3 pods are up to date and ready$/s)
  t.same(tags(), ['fifth', 'fifth', 'fifth'])
  await setTag('sixth')
  t.match(await run('deploy/kubernetes/rollout.sh'), /all 3 pods are up to date and ready$/)
  t.same(tags(), ['sixth', 'sixth', 'sixth'])
})

t.test('two nodes ran at all times, and the lock was held throughout', async (t) => {
  t.equal(kubelet.fewestRunning, 2)
  t.equal(await releaseLock(), 'held throughout')
})

t.test('a cluster that has lost its quorum accepts a fix', async (t) => {
  kubelet.broken.add('registry.example/holdfast:sixth')
  await Promise.all([kubelet.crash('holdfast-0'), kubelet.crash('holdfast-1')])
  await setTag('seventh')
  await until('the last node has given way', async () => tags()[2] === 'seventh')
  await follow('Apply a fix without quorum')
  t.same(tags(), ['seventh', 'seventh', 'seventh'])
  t.match(await asAdmin('holdfast-0', 'show kept'), 'before-the-updates')
})

t.test('with the Redis component, Sentinel reports the name of a pod, and the services have both ports', async (t) => {
  t.match(await follow('Serve Redis clients'), /^holdfast-\d\.nodes\.holdfast\.svc\n7300\nOK$/)
  const portsOf = async (service: string) =>
    (await stored(`service/${service}`)).spec.ports.map(({ port }: { port: number }) => port).sort()
  t.same(await portsOf('nodes'), [7100, 7200, 7300, 7400])
  t.same(await portsOf('holdfast'), [7100, 7300, 7400])
})

t.test('the cluster comes back with its locks when all pods restart, even without the first', async (t) => {
  kubelet.broken.add('holdfast-0')
  await Promise.all(pods.map((pod) => kubelet.crash(pod)))
  await run('kubectl -n holdfast delete pod holdfast-0 --wait=false')
  await ready('holdfast-1', 'holdfast-2')
  t.match(await asAdmin('holdfast-1', 'show kept'), 'before-the-updates')
  kubelet.broken.clear()
  await ready(...pods)
})

t.test('an additional pod waits until it is added as a member', async (t) => {
  await run('kubectl -n holdfast scale statefulset/holdfast --replicas=4')
  await until('it has started', () => kubelet.probe('holdfast-3', 'startupProbe'))
  t.notOk(await kubelet.probe('holdfast-3', 'readinessProbe'))
  await follow('Acquire a lock', 'Scale the cluster')
  await t.resolves(ready('holdfast-3'))
})

t.test('all members reconnect to a pod whose name still resolves to its old address', async (t) => {
  kubelet.moving.add('holdfast-2')
  await kubelet.crash('holdfast-2')
  await ready('holdfast-2')
  // Four voters need three for a quorum, so each check passes only if the other two are linked to holdfast-2.
  for (const pod of ['holdfast-1', 'holdfast-3'])
    await t.resolves(kubelet.container('holdfast-0').shell(`holdfast can-stop ${pod} --wait 1m`))
})
