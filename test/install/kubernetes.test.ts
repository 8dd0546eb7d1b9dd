// Tests the Kubernetes manifests with the documented commands, under the real StatefulSet and disruption controllers.
// Each test depends on the state that the previous one left.
import t from 'tap'
import { ownRelease } from '../../src/base/version.ts'
import { commandsBelow } from '../docs/pages.ts'
import { until } from '../support/processes/process-cluster.ts'
import { ContainerNetwork } from './containers.ts'
import { Kubelet } from './kubelet.ts'
import { startControlPlane } from './kubernetes.ts'

t.setTimeout(600_000)

const network = await ContainerNetwork.create(t)
const kubelet = new Kubelet(network, await startControlPlane(network))
t.teardown(() => kubelet.stop())

const run = network.shell
const follow = (...headings: readonly string[]): Promise<string> =>
  run(headings.map((heading) => commandsBelow('docs/operations/install/kubernetes.md', heading)).join(''))
const stored = async (what: string) => JSON.parse(await run(`kubectl -n holdfast get ${what} -o json`))
const applyWith = (change: string, flags = ''): Promise<string> =>
  run(`kubectl kustomize deploy/kubernetes | sed '${change}' | kubectl apply ${flags} -f -`)
const setTag = (tag: string): Promise<string> =>
  run(`sed -i 's/newTag: .*/newTag: ${tag}/' deploy/kubernetes/kustomization.yaml; kubectl apply -k deploy/kubernetes`)

const pods = ['holdfast-0', 'holdfast-1', 'holdfast-2'] as const
const tags = () => pods.map((pod) => kubelet.imageOf(pod)?.split(':')[1])
const ready = (...names: readonly string[]) =>
  until(`${names.join()} are ready`, async () => names.every((name) => kubelet.isReady(name)))
const asAdmin = async (pod: string, command: string): Promise<string> =>
  kubelet.container(pod).shell(`HOLDFAST_KEY=${await run('cat secrets/admin.key')} holdfast ${command}`)
const stoppedSafely = (pod: string): string => `${pod} can be stopped: 2 of 3 voters remain available; exit 0`

/** Repeats the rollout, without letting it wait, until it stops for this reason. */
function rolloutStopsAt(reason: RegExp): Promise<unknown> {
  return until(`the rollout stops because ${reason.source}`, () =>
    run('deploy/kubernetes/rollout.sh 0').catch((error: Error) => {
      if (!reason.test(error.message)) throw error
      return true
    }),
  )
}

await follow('Create certificates and keys')
await kubelet.deliverSecrets()

t.test('the API server rejects a misspelled field and a privileged pod', async (t) => {
  await t.rejects(applyWith('s/readinessProbe/readynessProbe/', '--dry-run=server'), /unknown field/)
  await t.rejects(applyWith('s/runAsNonRoot: true/runAsNonRoot: false/', '--dry-run=server'), /violate PodSecurity/)
})

t.test('the pods bootstrap a cluster and reload their secrets', async (t) => {
  kubelet.broken.add('holdfast-0')
  // Earlier manifests had the default update strategy, whose options the API server fills in.
  await applyWith('/^  updateStrategy:/,/type: OnDelete/d')
  t.equal((await stored('statefulset/holdfast')).spec.updateStrategy.type, 'RollingUpdate')
  await until('holdfast-2 starts without holdfast-0', () => kubelet.probe('holdfast-2', 'startupProbe'))
  t.ok(await kubelet.probe('holdfast-2', 'livenessProbe'), 'before the bootstrap a node is alive')
  t.notOk(await kubelet.probe('holdfast-2', 'readinessProbe'), 'but not ready')
  kubelet.broken.clear()
  t.match(await follow('Start the cluster'), /all 3 pods are up to date and ready$/)
  t.same(tags(), [ownRelease, ownRelease, ownRelease])

  await run(`kubectl -n holdfast patch secret holdfast-access -p '{"stringData": {"k8s-keys.json": "{}"}}'`)
  await follow('Give an application access')
  t.same(Object.keys((await stored('secret/holdfast-access')).data), ['access.json', 'k8s-keys.json'])
  await t.rejects(follow('Acquire a lock'), /holdfast: .*key/, 'the nodes do not know the key yet')
  await kubelet.deliverSecrets()
  t.equal(await until('they know it', () => follow('Acquire a lock')), 'I hold the lock')
  await asAdmin('holdfast-0', 'acquire kept --ttl 1h --owner before-the-updates')
})

t.test('the services select the pods, which resolve before they are ready, and the console works', async (t) => {
  const { serviceName, template } = (await stored('statefulset/holdfast')).spec
  const { labels } = template.metadata
  const headless = await stored(`service/${serviceName}`)
  t.has(headless.spec, { clusterIP: 'None', publishNotReadyAddresses: true, selector: labels })
  t.same((await stored('service/holdfast')).spec.selector, labels)
  for (const host of ['holdfast.holdfast.svc:7100', 'holdfast.holdfast.svc.cluster.local:7100'])
    await t.resolves(
      run(`curl -fsX POST --cacert secrets/web/ca.pem --oauth2-bearer $(cat secrets/admin.key) \
        --connect-to ::holdfast-0.nodes.holdfast.svc: -H 'origin: https://${host}' https://${host}/v1/sessions`),
    )
})

t.test('an update while one pod is down stops no other pod', async (t) => {
  kubelet.broken.add('holdfast-1')
  kubelet.unreported.add('holdfast-1')
  await kubelet.crash('holdfast-1')
  await run(`sed -i '/HOLDFAST_JOIN/,+1s/# //' deploy/kubernetes/stateful-set.yaml`)
  await run(`sed -i 's/^# components/components/' deploy/kubernetes/kustomization.yaml`)
  await setTag('second')
  await rolloutStopsAt(/holdfast-2 cannot be stopped: .* only 1 of 3 voters/)
  t.same(kubelet.terminations, [], 'the nodes know of the failure before Kubernetes does')

  kubelet.unreported.clear()
  await rolloutStopsAt(/holdfast-1 is not ready/)
  const drain = `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "holdfast-0"}}' |
    kubectl create --raw /api/v1/namespaces/holdfast/pods/holdfast-0/eviction -f -`
  await t.rejects(run(drain), /disruption budget/, 'a drain must wait too')
  t.same(kubelet.terminations.splice(0), ['holdfast-1 was not running'])
  kubelet.broken.clear()
  await ready('holdfast-1')
  t.same(tags(), [ownRelease, 'second', ownRelease])
})

t.test('a bad image takes down one pod only, even if the running release has no can-stop', async (t) => {
  // The script asks holdfast-0. Until that pod restarts, `kubectl exec` responds as 0.2.0 does.
  await run(`echo "echo \\"holdfast: unknown command 'can-stop'.\\" >&2; exit 112" >exec/holdfast-0`)
  kubelet.broken.add('registry.example/holdfast:bad')
  await setTag('bad')
  await rolloutStopsAt(/holdfast-2 is not ready/)
  t.same(kubelet.terminations.splice(0), [stoppedSafely('holdfast-2')])
  t.match(await asAdmin('holdfast-0', 'show kept'), 'before-the-updates')
})

t.test('a second update during the first waits for the pod that is starting', async (t) => {
  kubelet.broken.add('holdfast-1')
  await setTag('third')
  const first = follow('Update the cluster')
  await until('the first update has reached holdfast-1', async () => tags()[1] === 'third')
  await setTag('fourth')
  await rolloutStopsAt(/holdfast-1 is not ready/)
  await until('the second update has reached holdfast-1', async () => tags()[1] === 'fourth')
  t.same(kubelet.terminations.splice(0), [
    'holdfast-2 was not running',
    stoppedSafely('holdfast-1'),
    'holdfast-1 was not running',
  ])
  kubelet.broken.clear()
  await Promise.all([first, follow('Update the cluster')])
  t.same(kubelet.terminations.splice(0), [stoppedSafely('holdfast-2'), stoppedSafely('holdfast-0')])
  t.same(tags(), ['fourth', 'fourth', 'fourth'])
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
