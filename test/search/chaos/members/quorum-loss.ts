// The recovery scenario: two of three hosts are lost for good while clients hold locks. The survivor is recovered,
// restarted during its quarantine, and joined by two new hosts. The clients record when they rely on each lock, and no
// two of those periods may overlap, whichever cluster granted them.
import { execFileSync } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { assert } from '../../../../src/base/assert.ts'
import { LockClient } from '../../../../src/client/lock-client.ts'
import { built } from '../../../support/checkout.ts'
import { call, lockUrl } from '../../../support/processes/http-client.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../../support/processes/process-cluster.ts'
import { NamespacedNetwork } from '../namespaced-network.ts'
import { exitWithParent } from '../sandbox.ts'

/** The period in which a client relied on a lock, or on nobody else getting it. */
interface Hold {
  readonly lock: string
  readonly token: number
  readonly from: number
  until: number
}

/** Together they exceed the shortest quarantine, so only one that was computed from the data is long enough. */
const longLease = { ttlMs: 30_000, lockDelayMs: 4000 }

const directory = process.argv[2] ?? ''
exitWithParent()
const network = await NamespacedNetwork.create({ size: 5, directory, program: null })
const [n1, n2, n3, n4, n5] = network.nodes as [ClusterNode, ClusterNode, ClusterNode, ClusterNode, ClusterNode]
const holds: Hold[] = []
let isOver = false

const failure = await runScenario().then(
  () => null,
  (error: unknown) => String(error),
)
if (failure !== null) console.log(`BREACH ${failure}`)
const failed = failure === null ? 0 : 1
console.log(`# { total: 1, pass: ${1 - failed}, fail: ${failed} }`)
process.exit(failed)

async function runScenario(): Promise<void> {
  const members = [n1, n2, n3].map((node) => `${node.id}=${peerAddressOf(node)}`).join()
  for (const node of [n1, n2, n3]) node.start({ members, 'checkpoint-entries': '50' })
  await Promise.all([n1, n2, n3].map((node) => node.ready()))
  assert(await migrate([n1, n2, n3]), 'the migration runs once')
  // A node responds before its own write completes, so the survivor may lack the lease that is granted last. The
  // quarantine covers that lease only because the log has an earlier one of the same length.
  assert((await acquire(n1, 'earlier', longLease)) !== null, 'an earlier long lease is granted')
  const contenders = Promise.all([n1, n2, n3, n4, n5].map((node) => contend(node, 'busy')))
  await until('the old cluster is busy', async () => holds.length >= 30)
  assert((await acquire(n1, 'long', longLease)) !== null, 'the long lease is granted')
  const successor = contend(n1, 'long')

  for (const lost of [n2, n3]) network.plug(lost.id, false)
  await Promise.all([n1, n2, n3].map((node) => node.kill()))
  const oldHolds = holds.length
  console.log(holdfast('recover', '--data', n1.directory, '--confirm-lost', 'n2,n3'))
  const alone = { members: `n1=${peerAddressOf(n1)}` }
  n1.start(alone)
  await n1.ready()
  await n1.kill()
  n1.start(alone)
  await n1.ready()

  for (const node of [n4, n5]) {
    node.start({ members: `${node.id}=${peerAddressOf(node)}`, join: peerAddressOf(n1) })
    await until(`${node.id} runs`, () => node.view())
    holdfast('members', 'add', node.id, peerAddressOf(node), '--endpoints', n1.url, '--timeout', '1m')
    await node.ready()
  }
  console.log(`with three members again, ${holdfast('quarantine', '--endpoints', n4.url)}`)
  const quarantineMs = async () => Object((await n1.view()) ?? {}).quarantine?.remainingMs ?? 0
  await pause(await quarantineMs())
  await until('the long lock has a new holder', async () => holds.slice(oldHolds).some(({ lock }) => lock === 'long'))

  await n1.kill()
  const beforeFailover = holds.length
  await until('the new hosts grant locks without the survivor', async () => holds.length >= beforeFailover + 30)
  assert(!(await migrate([n4, n5])), 'the migration does not run again')
  isOver = true
  await Promise.all([contenders, successor])
  checkHolds()
  console.log(`${oldHolds} grants of the old cluster and ${holds.length - oldHolds} of the new one were judged`)
}

function checkHolds(): void {
  const previous = new Map<string, Hold>()
  for (const hold of holds) {
    const { token = 0, until: end = 0 } = previous.get(hold.lock) ?? {}
    assert(hold.token > token, () => `S2: ${hold.lock} had token ${token}, and then ${hold.token}`)
    assert(hold.from >= end, () => `S1: token ${hold.token} got ${hold.lock} ${end - hold.from} ms too early`)
    previous.set(hold.lock, hold)
  }
}

/** Acquires and releases a lock through one node for the whole scenario. Errors are expected while hosts are down. */
async function contend(node: ClusterNode, lock: string): Promise<void> {
  for (; !isOver; await pause(100)) {
    const hold = await acquire(node, lock, { ttlMs: 3000, lockDelayMs: 0 }).catch(() => null)
    if (hold === null) continue
    await pause(10)
    hold.until = Math.min(hold.until, performance.now())
    await call(lockUrl(node.url, lock, 'release'), { body: { token: hold.token }, timeoutMs: 2000 }).catch(() => null)
  }
}

async function acquire(node: ClusterNode, lock: string, lease: typeof longLease): Promise<Hold | null> {
  const sentAt = performance.now()
  const request = { body: { ...lease, waitMs: 1000 }, timeoutMs: 5000 }
  const { status, body } = await call(lockUrl(node.url, lock, 'acquire'), request)
  const from = performance.now()
  const validUntil = sentAt + Number(body['validForMs'])
  if (status !== 200 || from >= validUntil) return null
  const hold = { lock, token: Number(body['token']), from, until: validUntil + lease.lockDelayMs }
  holds.push(hold)
  return hold
}

/** Returns whether the migration ran. */
async function migrate(nodes: readonly ClusterNode[]): Promise<boolean> {
  await using client = new LockClient({ endpoints: nodes.map(({ url }) => url), timeoutMs: 30_000 })
  return (await client.once('migrate', 'schema-42', () => {})).ran
}

function holdfast(...args: readonly string[]): string {
  return execFileSync(process.execPath, [built('src/cli/main.js'), ...args], { encoding: 'utf8' }).trimEnd()
}

function peerAddressOf({ place }: ClusterNode): string {
  return `${place.host}:${place.peerPort}`
}
