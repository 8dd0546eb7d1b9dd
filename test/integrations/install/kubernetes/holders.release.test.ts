// Holders with default settings keep their locks while an operator works on the Helm chart and a machine fails. Cluster
// DNS has its usual cache. Each test depends on the state that the previous one left.
import t from 'tap'
import type { Test } from 'tap'
import { ownRelease } from '../../../../src/base/version.ts'
import { latestRelease, sourcesOf } from '../../../support/releases/builds.ts'
import { commandsBelow } from '../../../support/docs/pages.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { KubernetesCluster } from './cluster.ts'
import { compileHolders, DefaultHolders, endpoints } from './default-holders.ts'
import { eventually } from './eventually.ts'

t.setTimeout(1_800_000)

const [programs, cluster] = await Promise.all([
  compileHolders(t),
  KubernetesCluster.start(t, { release: latestRelease.directory, dnsCacheSeconds: 30 }),
])
const { kubectl, pods, shell } = cluster
const commands = (heading: string): string => commandsBelow('docs/operations/install/helm.md', heading)
const admin = `export HOLDFAST_KEY_FILE=admin.key HOLDFAST_CA_FILE=ca.pem HOLDFAST_ENDPOINTS=${endpoints.pods}`
/** A new client reaches a pod only after the DNS cache has dropped its previous address. */
const asAdmin = async (command: string) =>
  JSON.parse(await eventually('the nodes respond', () => shell(`${admin}; holdfast ${command} --json`)))
const leader = async () => pods.until((await asAdmin('status')).leader)
const tags = () => pods.all().map(({ tag }) => tag)
const stoppedInTurn = [2, 1, 0].map((n) => `holdfast-${n} exited with 0`)

const releasedChart = sourcesOf(latestRelease, { path: 'deploy', scratch: temporaryDirectory(t) })
await shell(commands('Install').replace('deploy/helm', `${releasedChart}/helm --set image.tag=released`))
await leader()
await shell(`${admin}\n${commands('Give an application access')}`)
const holders = new DefaultHolders(cluster.namespaces, programs)
await eventually('all holders have their locks', async () => holders.otherThan('held').length === 0)

/** The fencing token of each lock that is held. */
async function grants(): Promise<readonly string[]> {
  const { locks }: { locks: { lock: string; holders: { token: number }[] }[] } = await asAdmin('ls billing/')
  return locks.flatMap(({ lock, holders }) => holders.map(({ token }) => `${lock} ${token}`))
}
const firstGrants = await grants()

async function checkLocks(t: Test): Promise<void> {
  t.same(holders.otherThan('held'), [], 'no holder has reported a loss')
  t.equal(firstGrants.length, holders.names.length)
  t.same(await grants(), firstGrants, 'the cluster has the same grants')
}

t.test(
  `the holders keep their locks in an upgrade from the chart and the image of ${latestRelease.version}`,
  async (t) => {
    t.same(tags(), ['released', 'released', 'released'])
    await shell(commands('Upgrade'))
    t.same(await pods.takeDeletions(3), stoppedInTurn)
    t.same(tags(), [ownRelease, ownRelease, ownRelease])
    await checkLocks(t)
  },
)

t.test('they keep them in a rolling update', async (t) => {
  // The shorter delay is for the uninstallation below.
  const values = 'join=true,env.HOLDFAST_FULL_STOP_AFTER_MS=3000'
  await shell(`helm upgrade holdfast deploy/helm -n holdfast --reuse-values --set ${values} --wait`)
  t.same(await pods.takeDeletions(3), stoppedInTurn)
  await checkLocks(t)
})

t.test("they keep them while the leader's machine is drained, and a second drain has to wait", async (t) => {
  const { name, machine } = await leader()
  await kubectl(`drain ${machine} --timeout=5m`)
  t.same(await pods.takeDeletions(1), [`${name} exited with 0`])
  await t.rejects(cluster.evict(name === 'holdfast-0' ? 'holdfast-1' : 'holdfast-0'), /disruption budget/)
  await kubectl(`uncordon ${machine}`)
  await pods.until(name, ({ isReady }) => isReady)
  t.equal(pods.fewestRunning(), 2)
  await checkLocks(t)
})

t.test("they keep them after the leader's machine has lost power", async (t) => {
  const { name, machine } = await leader()
  await shell(`${admin}; holdfast can-stop ${name} --wait 2m`)
  await cluster.powerOff(machine)
  // Kubernetes notices the failure after at least 40 seconds, which is longer than a lease. Until then, the service
  // sends a third of the new connections to the dead pod.
  await pods.until(name, ({ isReady }) => !isReady)
  await checkLocks(t)
})

t.test('they all report the loss after an uninstallation', async (t) => {
  await shell(commands('Uninstall'))
  await eventually('all holders have reported it', async () => holders.otherThan('lost').length === 0).catch(() => {})
  t.same(holders.otherThan('lost'), [])
})
