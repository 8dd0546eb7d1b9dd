// Tests the Helm chart with the documented commands, real Helm and the real controllers. Each test depends on the state
// that the previous one left.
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
const commands = (heading: string): string => commandsBelow('docs/operations/install/helm.md', heading)
const follow = (heading: string): Promise<string> => run(commands(heading))
const kubectl = (words: string): Promise<string> => run(`kubectl -n holdfast ${words}`)
const upgrade = (values: string): Promise<string> =>
  run(`helm upgrade holdfast deploy/helm -n holdfast --reuse-values --set ${values} --wait`)
const tags = () => [0, 1, 2].map((n) => kubelet.imageOf(`holdfast-${n}`)?.split(':')[1])
const endpoints = [0, 1, 2].map((n) => `https://holdfast-${n}.nodes.holdfast.svc:7100`).join()
const [firstUrl = ''] = endpoints.split(',')
const admin = `export HOLDFAST_KEY_FILE=admin.key HOLDFAST_CA_FILE=ca.pem HOLDFAST_ENDPOINTS=${endpoints}`
const asAdmin = async (command: string) => JSON.parse(await run(`${admin}; holdfast ${command} --json`))
const clusterView = async () =>
  JSON.parse(await run(`curl -fs --cacert ca.pem --oauth2-bearer $(cat admin.key) ${firstUrl}/v1/cluster`))

await run(`kubectl create namespace holdfast
  kubectl label namespace holdfast pod-security.kubernetes.io/enforce=restricted`)

t.test('an installation with only an image requires TLS and a key', async (t) => {
  t.match(await follow('Install'), `HOLDFAST_ENDPOINTS=${endpoints}`)
  t.same(tags(), [ownRelease, ownRelease, ownRelease])
  t.match(await run(`curl -s --cacert ca.pem ${firstUrl}/v1/locks`), 'unauthenticated')
  await t.rejects(run(`curl -fs ${firstUrl.replace('https', 'http')}/v1/locks`))
  t.match(await asAdmin('acquire kept --ttl 1h'), { lock: 'kept' })
  await t.rejects(upgrade('members=5'), /needs join=true/)
})

t.test('upgrades and rollbacks keep a held lock, the certificates and the identities', async (t) => {
  const releaseLock = await holdLock(run, admin)
  await run(`${admin}\n${commands('Give an application access')}`)
  const asBilling = `${admin} HOLDFAST_KEY_FILE=billing.key; holdfast run billing/invoices -- echo held`
  t.equal(await run(asBilling), 'held')

  await run(commands('Upgrade').replace(/image.tag=\S+/, 'image.tag=second,join=true'))
  t.same(tags(), ['second', 'second', 'second'])

  kubelet.broken.add('registry.example/holdfast:bad')
  await t.rejects(upgrade('image.tag=bad --timeout 10s'), /UPGRADE FAILED/)
  await until('the upgrade has reached holdfast-2', async () => tags()[2] === 'bad')
  t.same(tags(), ['second', 'second', 'bad'])
  await run(`${admin}; holdfast identity revoke $(cut -d_ -f2 billing.key)`)
  await follow('Roll back')
  t.same(tags(), ['second', 'second', 'second'])
  t.match(await run(`${asBilling} 2>&1 || true`), 'was revoked', 'the rollback does not revive the key')

  t.equal(kubelet.fewestRunning, 2)
  t.equal(await releaseLock(), 'held throughout')
})

t.test('the backup job keeps the newest backups', async (t) => {
  await follow('Schedule backups')
  await upgrade('backup.keep=2')
  await kubelet.deliverSecrets()
  await until('the nodes know the key', () =>
    run(`${admin} HOLDFAST_KEY_FILE=volumes/holdfast-backup-key/key; holdfast ls`),
  )
  const volume = await kubelet.volumeOf('holdfast-backups')
  await run(`mkdir ${volume}; touch ${volume}/{holdfast-2001.backup,holdfast-2002.backup,other}`)
  await kubectl('create job now --from=cronjob/holdfast-backup')
  await kubectl('wait job/now --for=condition=complete --timeout=3m')
  t.match(await run(`ls ${volume}`), /^holdfast-2002.backup\nholdfast-\d{8}T\d{6}Z.backup\nother$/)
  await t.resolves(run(`holdfast verify-backup ${volume}/holdfast-*Z.backup`))
})

t.test('the recovery steps rebuild the cluster from its last volume', async (t) => {
  const { token } = await asAdmin('acquire before-the-loss --ttl 1m')
  await run(`${admin} HOLDFAST_ENDPOINTS=${firstUrl}; holdfast show before-the-loss`)
  for (const pod of ['holdfast-1', 'holdfast-2']) {
    kubelet.broken.add(pod)
    await kubelet.crash(pod)
    await run(`rm -r ${await kubelet.volumeOf(`data-${pod}`)}/node/log`)
  }
  kubelet.broken.clear()
  const page = 'docs/operations/install/kubernetes-recovery.md'
  await run(commandsBelow(page, 'Stop the nodes'))
  await run(commandsBelow(page, "Back up the survivor's data"))
  await run(commandsBelow(page, 'Restore the backup'))
  t.ok((await clusterView()).quarantine.remainingMs > 0)
  await asAdmin('quarantine --shorten-to 0')
  t.ok((await asAdmin('acquire kept --ttl 1h --owner after-the-recovery')).token > token)
})

t.test('the cluster grows to five members', async (t) => {
  // The shorter delay is for the tests below.
  await run(
    `${admin}\n${commands('Grow to five members').replace('members=5', 'members=5,env.HOLDFAST_FULL_STOP_AFTER_MS=3000')}`,
  )
  const { members } = await clusterView()
  t.match(
    members,
    Array.from({ length: 5 }, () => ({ learner: false, reachable: true })),
  )
})

t.test('an uninstallation finishes, and a new installation finds its locks and keys', async (t) => {
  await run('helm get values holdfast -n holdfast -o yaml >saved.yaml')
  kubelet.terminations.length = 0
  await follow('Uninstall')
  const nodes = () => kubelet.terminations.filter((line) => line.startsWith('holdfast-')).toSorted()
  await until('all pods are gone', async () => nodes().length === 5)
  t.same(
    nodes(),
    [0, 1, 2, 3, 4].map((n) => `holdfast-${n} exited with 0`),
  )
  await run('helm install holdfast deploy/helm -n holdfast -f saved.yaml --wait')
  t.match(await asAdmin('show kept'), { holders: [{ owner: 'after-the-recovery' }] })
})

t.test('the deletion of the namespace finishes', async (t) => {
  await run('kubectl delete namespace holdfast --timeout=3m')
  t.equal(await kubectl('get pods,pvc -o name'), '')
})
