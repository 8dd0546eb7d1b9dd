// Tests the Helm chart with the documented commands. Each test depends on the state that the previous one left.
import t from 'tap'
import { ownRelease } from '../../../../src/base/version.ts'
import { recipe } from '../../../search/drill/recipes.ts'
import { commandsBelow } from '../../../support/docs/pages.ts'
import { KubernetesCluster } from './cluster.ts'
import { holdLock } from './holder.ts'
import { holdfastImage } from './images.ts'

t.setTimeout(1_800_000)

const cluster = await KubernetesCluster.start(t, { aliases: [holdfastImage('second')] })
const { kubectl, pods } = cluster
const run = cluster.shell
const page = 'docs/operations/install/helm.md'
const commands = (heading: string): string => commandsBelow(page, heading)
const follow = (heading: string): Promise<string> => run(commands(heading))
const upgrade = (values: string): Promise<string> =>
  run(`helm upgrade holdfast deploy/helm -n holdfast --reuse-values --set ${values} --wait`)
const tags = () => pods.all().map(({ tag }) => tag)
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
  t.equal(new Set(pods.all().map(({ machine }) => machine)).size, 3, 'each pod has its own machine')
  t.match(await run(`curl -s --cacert ca.pem ${firstUrl}/v1/locks`), 'unauthenticated')
  await t.rejects(run(`curl -fs ${firstUrl.replace('https', 'http')}/v1/locks`))
  t.match(await asAdmin('acquire kept --ttl 1h'), { lock: 'kept' })
  await t.rejects(upgrade('members=5'), /needs join=true/)
})

t.test('upgrades and rollbacks keep a held lock, the certificates and the identities', async (t) => {
  const releaseLock = await holdLock(run, admin)
  const connect = recipe({ page, heading: 'Give an application access', language: 'console' })
  await run(`trap 'kill $(jobs -p)' EXIT\n${connect}
    curl -fs --cacert ca.pem --retry 300 --retry-delay 1 --retry-all-errors $HOLDFAST_ENDPOINTS/healthz
    ${commands('Give an application access')}`)
  const asBilling = `${admin} HOLDFAST_KEY_FILE=billing.key; holdfast run billing/invoices -- echo held`
  t.equal(await run(asBilling), 'held')

  // The shorter delay is for the uninstallation below.
  const values = 'image.tag=second,join=true,env.HOLDFAST_FULL_STOP_AFTER_MS=3000'
  await run(commands('Upgrade').replace(/image.tag=\S+/, values))
  t.same(tags(), ['second', 'second', 'second'])

  await t.rejects(upgrade('image.tag=bad --timeout 10s'), /UPGRADE FAILED/)
  await pods.until('holdfast-2', ({ tag, restarts }) => tag === 'bad' && restarts > 0)
  t.same(tags(), ['second', 'second', 'bad'])
  await run(`${admin}; holdfast identity revoke $(cut -d_ -f2 billing.key)`)
  await follow('Roll back')
  t.same(tags(), ['second', 'second', 'second'])
  t.match(await run(`${asBilling} 2>&1 || true`), 'was revoked', 'the rollback does not revive the key')

  t.equal(pods.fewestRunning(), 2)
  t.equal(await releaseLock(), 'held throughout')
})

t.test('the backup job keeps the newest backups', async (t) => {
  await follow('Schedule backups')
  await upgrade('backup.keep=2')
  const backUp = async (job: string): Promise<void> => {
    await kubectl(`create job ${job} --from=cronjob/holdfast-backup`)
    await kubectl(`wait job/${job} --for=condition=complete --timeout=5m`)
    await kubectl(`delete job ${job} --cascade=foreground`)
  }
  // The claim gets its volume when a pod first uses it.
  await backUp('first')
  const volume = await cluster.volumeOf('holdfast-backups')
  await run(`cd ${volume}; mv holdfast-*.backup holdfast-2001.backup; touch holdfast-2002.backup other`)
  await backUp('second')
  t.match(await run(`ls ${volume}`), /^holdfast-2002.backup\nholdfast-\d{8}T\d{6}Z.backup\nother$/)
  await t.resolves(run(`holdfast verify-backup ${volume}/holdfast-*Z.backup`))
})

t.test('the recovery steps rebuild the cluster after the loss of two machines', async (t) => {
  const { token } = await asAdmin('acquire before-the-loss --ttl 1m')
  await run(`${admin} HOLDFAST_ENDPOINTS=${firstUrl}; holdfast show before-the-loss`)
  const [, ...lost] = pods.all().map(({ machine }) => machine)
  await Promise.all(lost.map((machine) => cluster.powerOff(machine)))
  await t.resolves(
    pods.until('holdfast-0', ({ isReady }) => !isReady),
    'without quorum, the survivor is not ready',
  )
  await kubectl(`delete node ${lost.join(' ')}`)
  await cluster.addMachines(2)
  for (const heading of ['Stop the nodes', "Back up the survivor's data", 'Restore the backup'])
    await run(commandsBelow('docs/operations/install/kubernetes-recovery.md', heading))
  t.ok((await clusterView()).quarantine.remainingMs > 0)
  await asAdmin('quarantine --shorten-to 0')
  t.ok((await asAdmin('acquire kept --ttl 1h --owner after-the-recovery')).token > token)
})

t.test('the cluster grows to five members', async (t) => {
  await cluster.addMachines(2)
  await run(`${admin}\n${commands('Grow to five members')}`)
  const { members } = await clusterView()
  t.match(
    members,
    Array.from({ length: 5 }, () => ({ learner: false, reachable: true })),
  )
})

t.test('an uninstallation finishes, and a new installation finds its locks and keys', async (t) => {
  await run('helm get values holdfast -n holdfast -o yaml >saved.yaml')
  await pods.takeDeletions()
  await follow('Uninstall')
  t.same(
    (await pods.takeDeletions(5)).toSorted(),
    [0, 1, 2, 3, 4].map((n) => `holdfast-${n} exited with 0`),
  )
  await run('helm install holdfast deploy/helm -n holdfast -f saved.yaml --wait')
  t.match(await asAdmin('show kept'), { holders: [{ owner: 'after-the-recovery' }] })
})

t.test('the deletion of the namespace finishes', async (t) => {
  await run('kubectl delete namespace holdfast --timeout=3m')
  t.equal(await kubectl('get pods,pvc -o name'), '')
})
