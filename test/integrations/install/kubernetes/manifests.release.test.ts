// Tests the Kubernetes manifests with the documented commands. Each test depends on the state that the previous one
// left.
import t from 'tap'
import { ownRelease } from '../../../../src/base/version.ts'
import { commandsBelow } from '../../../support/docs/pages.ts'
import { KubernetesCluster } from './cluster.ts'
import { eventually } from './eventually.ts'
import { holdLock } from './holder.ts'
import { holdfastImage } from './images.ts'

t.setTimeout(1_800_000)

const aliases = ['second', 'misspelled', 'third', 'fourth', 'fifth', 'sixth', 'seventh'].map(holdfastImage)
const cluster = await KubernetesCluster.start(t, { aliases })
const { kubectl, pods } = cluster
const run = cluster.shell
const commands = (heading: string): string => commandsBelow('docs/operations/install/kubernetes.md', heading)
const follow = (...headings: readonly string[]): Promise<string> => run(headings.map(commands).join(''))
const stored = async (what: string) => JSON.parse(await kubectl(`get ${what} -o json`))
const applyWith = (change: string, flags = ''): Promise<string> =>
  run(`kubectl kustomize deploy/kubernetes | sed '${change}' | kubectl apply ${flags} -f -`)
const onDelete = '/rollingUpdate:/,+1d; s/type: RollingUpdate/type: OnDelete/'
const setTag = (tag: string): Promise<string> =>
  run(`sed -i 's/newTag: .*/newTag: ${tag}/' deploy/kubernetes/kustomization.yaml; kubectl apply -k deploy/kubernetes`)

const names = ['holdfast-0', 'holdfast-1', 'holdfast-2'] as const
const tags = () => pods.all().map(({ tag }) => tag)
const ready = (...names: readonly string[]) =>
  Promise.all(names.map((name) => pods.until(name, ({ isReady }) => isReady)))
const machineOf = async (pod: string): Promise<string> => (await pods.until(pod)).machine
const asAdmin = (pod: string, command: string): Promise<string> =>
  kubectl(`exec ${pod} -- env HOLDFAST_KEY=$(cat secrets/admin.key) holdfast ${command}`)
const stoppedCleanly = (...names: readonly string[]) => names.map((name) => `${name} exited with 0`)
const rolledOut = () => kubectl('rollout status statefulset/holdfast --timeout=5m')
const logs = (pod: string, text: string) =>
  eventually(`${pod} logs "${text}"`, async () => (await kubectl(`logs ${pod}`)).includes(text))
const failedProbes = async (pod: string): Promise<string[]> => {
  const { items } = await stored(`events --field-selector involvedObject.name=${pod},reason=Unhealthy`)
  return items.map(({ message }: { message: string }) => message)
}
const reportsUnready = (pod: string) =>
  eventually(`${pod} fails its readiness probe`, async () =>
    (await failedProbes(pod)).some((message) => /^Readiness.*503/.test(message)),
  )
let releaseLock = async (): Promise<string> => 'never held'

await follow('Create certificates and keys')

t.test('the API server rejects a misspelled field and a privileged pod', async (t) => {
  await t.rejects(applyWith('s/readinessProbe/readynessProbe/', '--dry-run=server'), /unknown field/)
  await t.rejects(applyWith('s/runAsNonRoot: true/runAsNonRoot: false/', '--dry-run=server'), /violate PodSecurity/)
})

t.test('the pods bootstrap a cluster and reload their secrets', async (t) => {
  await kubectl('cordon machine-3')
  // Earlier manifests had another update strategy.
  await applyWith(onDelete)
  t.same((await stored('statefulset/holdfast')).spec.updateStrategy, { type: 'OnDelete' })
  const early = await eventually('two pods start without the third', async () => {
    const started = pods.all().filter(({ isStarted }) => isStarted)
    return started.length === 2 && started[0]
  })
  await t.resolves(reportsUnready(early.name), 'before the bootstrap a node is not ready')
  const { path } = (await stored(`pod/${early.name}`)).spec.containers[0].livenessProbe.httpGet
  await t.resolves(
    kubectl(`get --raw /api/v1/namespaces/holdfast/pods/https:${early.name}:7100/proxy${path}`),
    'but alive',
  )
  await t.resolves(run(`getent hosts ${early.name}.nodes.holdfast.svc`), 'and in DNS')
  await kubectl('uncordon machine-3')
  t.match(await follow('Start the cluster'), /roll out complete|rolling update complete/)
  t.same(tags(), [ownRelease, ownRelease, ownRelease])

  await run(`kubectl -n holdfast patch secret holdfast-access -p '{"stringData": {"k8s-keys.json": "{}"}}'`)
  await follow('Give an application access')
  t.same(Object.keys((await stored('secret/holdfast-access')).data), ['access.json', 'k8s-keys.json'])
  const asBilling = (pod: string) =>
    run(`HOLDFAST_KEY_FILE=secrets/billing.key HOLDFAST_CA_FILE=secrets/web/ca.pem holdfast whoami \\
      --endpoints https://${pod}.nodes.holdfast.svc:7100`)
  for (const pod of names) await eventually(`${pod} knows the key`, () => asBilling(pod))
  t.equal(await follow('Acquire a lock'), 'I hold the lock')
  t.match(pods.all(), [{ restarts: 0 }, { restarts: 0 }, { restarts: 0 }])
  await asAdmin('holdfast-0', 'acquire kept --ttl 1h --owner before-the-updates')
  releaseLock = await holdLock(run, commands('Acquire a lock'))
})

t.test('the console works through the service', async (t) => {
  for (const host of ['holdfast.holdfast.svc:7100', 'holdfast.holdfast.svc.cluster.local:7100'])
    await t.resolves(
      run(`curl -fsX POST --cacert secrets/web/ca.pem --oauth2-bearer $(cat secrets/admin.key) \
        -H 'origin: https://${host}' https://${host}/v1/sessions`),
    )
})

t.test('`kubectl rollout restart` replaces one pod after the other', async (t) => {
  await kubectl('rollout restart statefulset/holdfast')
  await rolledOut()
  t.same(await pods.takeDeletions(3), stoppedCleanly('holdfast-2', 'holdfast-1', 'holdfast-0'))
})

t.test('an update while one pod is down stops no other pod, and the waiting pod stays in DNS', async (t) => {
  const machine = await machineOf('holdfast-1')
  await cluster.powerOff(machine)
  await run(`sed -i '/HOLDFAST_JOIN/,+1s/# //' deploy/kubernetes/stateful-set.yaml`)
  await run(`sed -i 's/^# components/components/' deploy/kubernetes/kustomization.yaml`)
  await setTag('second')
  await logs('holdfast-2', 'would lose its quorum without it: holdfast-1 is down')
  // Cluster DNS publishes the ready endpoints of a headless service.
  const endpoint = await eventually('the endpoint is terminating', async () => {
    const { items } = await stored('endpointslices -l kubernetes.io/service-name=nodes')
    const endpoints = items.flatMap((slice: { endpoints: object[] | null }) => slice.endpoints ?? [])
    return endpoints.find((each: { conditions: { terminating: boolean } }) => each.conditions.terminating) ?? null
  })
  t.has(endpoint, { hostname: 'holdfast-2', conditions: { ready: true, serving: true } })
  await t.resolves(run('getent hosts holdfast-2.nodes.holdfast.svc'))

  await eventually('no drain is allowed', async () => (await stored('pdb/holdfast')).status.disruptionsAllowed === 0)
  await t.rejects(cluster.evict('holdfast-0'), /disruption budget/)
  t.match(await asAdmin('holdfast-2', 'show kept'), 'before-the-updates', 'the terminating pod still serves')
  t.same(pods.deletions(), [])

  await kubectl('delete pod holdfast-1 --wait=false')
  await cluster.boot(machine)
  await rolledOut()
  t.match(await pods.takeDeletions(3), [/^holdfast-1 /, ...stoppedCleanly('holdfast-2', 'holdfast-0')])
  t.same(tags(), ['second', 'second', 'second'])
})

t.test(
  'a bad image and a misspelled variable each stop at the first pod, and the next update repairs it',
  async (t) => {
    await setTag('bad')
    await pods.until('holdfast-2', ({ tag, restarts }) => tag === 'bad' && restarts > 0)
    await t.rejects(kubectl('rollout status statefulset/holdfast --timeout=3s'), /timed out/)
    t.same(await pods.takeDeletions(), stoppedCleanly('holdfast-2'))

    await applyWith('s/HOLDFAST_ACCESS_FILE/HOLDFAST_ACCES_FILE/; s/holdfast:bad/holdfast:misspelled/')
    await logs('holdfast-2', 'would listen on a non-loopback address')
    await t.rejects(kubectl('rollout status statefulset/holdfast --timeout=3s'), /timed out/)
    t.match(await pods.takeDeletions(), [/^holdfast-2 /])

    await setTag('third')
    await pods.until('holdfast-1', ({ tag }) => tag === 'third')
    await run(`sed -i 's/newTag: .*/newTag: fourth/' deploy/kubernetes/kustomization.yaml`)
    await follow('Update the cluster')
    t.same(tags(), ['fourth', 'fourth', 'fourth'], 'an update may also arrive during another')
  },
)

t.test('pods that are deleted at the same time stop one after the other', async (t) => {
  for (const deleted of [names.slice(0, 2), names]) {
    await pods.takeDeletions()
    await kubectl(`delete pod ${deleted.join(' ')}`)
    t.same((await pods.takeDeletions(deleted.length)).toSorted(), stoppedCleanly(...deleted))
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
  t.equal(pods.fewestRunning(), 2)
  t.equal(await releaseLock(), 'held throughout')
})

t.test('a cluster that has lost its quorum accepts a fix', async (t) => {
  await applyWith(`${onDelete}; s/holdfast:sixth/holdfast:bad/`)
  await eventually('the controller has the template', async () => {
    const { metadata, status } = await stored('statefulset/holdfast')
    return status.observedGeneration === metadata.generation
  })
  await kubectl('delete pod holdfast-0 holdfast-1 --now')
  for (const pod of ['holdfast-0', 'holdfast-1']) await pods.until(pod, ({ tag }) => tag === 'bad')
  await setTag('seventh')
  await t.resolves(
    pods.until('holdfast-2', ({ tag }) => tag === 'seventh'),
    'the last node gives way',
  )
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

t.test(
  'the cluster comes back with its locks when all machines restart, even without that of the first pod',
  async (t) => {
    const first = await machineOf('holdfast-0')
    const machines = pods.all().map(({ machine }) => machine)
    await Promise.all(machines.map((machine) => cluster.powerOff(machine)))
    await Promise.all(machines.filter((machine) => machine !== first).map((machine) => cluster.boot(machine)))
    for (const pod of ['holdfast-1', 'holdfast-2'])
      await pods.until(pod, ({ restarts, isReady }) => restarts > 0 && isReady)
    t.match(await asAdmin('holdfast-1', 'show kept'), 'before-the-updates')
    await cluster.boot(first)
    await pods.until('holdfast-0', ({ restarts, isReady }) => restarts > 0 && isReady)
  },
)

t.test('an additional pod waits until it is added as a member', async (t) => {
  await cluster.addMachines(1)
  await kubectl('scale statefulset/holdfast --replicas=4')
  await t.resolves(reportsUnready('holdfast-3'))
  await follow('Acquire a lock', 'Scale the cluster')
  await t.resolves(ready('holdfast-3'))
})

t.test('all members reconnect to a pod whose name still resolves to its old address', async (t) => {
  const old = await pods.until('holdfast-2')
  await cluster.freezeName('holdfast-2.nodes.holdfast.svc', old.ip)
  await kubectl('delete pod holdfast-2')
  await pods.until('holdfast-2', ({ ip, isReady }) => ip !== old.ip && isReady)
  // Four voters need three for a quorum, so each check passes only if the other two are linked to holdfast-2.
  for (const pod of ['holdfast-1', 'holdfast-3'])
    await t.resolves(kubectl(`exec holdfast-0 -- holdfast can-stop ${pod} --wait 1m`))
})
