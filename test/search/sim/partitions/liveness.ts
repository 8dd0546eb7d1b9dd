// Gives the liveness properties their cases. Each function sends calls that a correct cluster must serve, and lets time pass
// until it has, or until the bound of checker.ts has passed. The checker then judges those calls.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { boundFor, electionBoundMs, expiryBoundMs, readBoundMs, recoveryBoundMs } from './checker.ts'
import { usualTickMs } from './cluster.ts'
import type { Cluster } from './cluster.ts'
import { hasSucceeded, isViewCurrent } from './history.ts'
import type { Read, ViewComparison } from './history.ts'
import { isPending } from './recorder.ts'
import { lockNames } from './schedule.ts'

const comparisonIntervalMs = 200

/** Lets time pass until a new client has got an unused lock at each of these nodes. Returns whether all have. */
export function probeMajority(cluster: Cluster, nodes: readonly NodeId[]): Promise<boolean> {
  const probes = nodes.map((node) => cluster.probes.start('majority', node))
  return awaitWithin(cluster, electionBoundMs, () => probes.every(({ hasHeldLock }) => hasHeldLock))
}

/** Silences the clients, and reads their locks before and after the time in which their leases must expire. */
export async function awaitExpiry(cluster: Cluster, nodes: readonly NodeId[]): Promise<void> {
  const { recorder } = cluster
  cluster.areClientsSilent = true
  // A node's commands apply in order, so no renewal is under way once each node has served a probe.
  if (await probeMajority(cluster, nodes)) {
    const from = recorder.now
    await readLocks(cluster, nodes.slice(0, 1), { isProbe: false })
    await cluster.pass(expiryBoundMs + usualTickMs)
    await readLocks(cluster, nodes.slice(0, 1), { isProbe: false })
    // Cluster time stands still during an election, which L1 allows for.
    if (cluster.nodes.elections.every(({ at }) => at < from)) cluster.silences.push({ from, until: recorder.now })
  }
  cluster.areClientsSilent = false
}

/** Reads all locks until the view shows the same holders. The clients keep working, so a difference can be brief. */
export async function compareView(cluster: Cluster): Promise<void> {
  const { recorder, viewer } = cluster
  const endsAt = recorder.now + electionBoundMs
  for (;;) {
    const reads = await readLocks(cluster, [cluster.select('leader')], { isProbe: false })
    if (reads === null) return
    const comparison: ViewComparison = {
      at: recorder.now,
      isSynced: viewer.isSynced,
      viewed: viewer.holders.filter(({ lock }) => reads.some((read) => read.lock === lock)),
      read: reads.flatMap(({ lock, tracked: { token } }) => (typeof token === 'number' ? { lock, token } : [])),
    }
    if (isViewCurrent(comparison) || recorder.now >= endsAt) return void cluster.comparisons.push(comparison)
    await cluster.pass(comparisonIntervalMs)
  }
}

/** Ends every fault, and waits for the recovery. `tell` receives a sentence for each stage. */
export async function recover(cluster: Cluster, tell: (sentence: string) => void): Promise<void> {
  const { recorder, probes } = cluster
  tell('All faults end. The clients stop renewing, and release each lock that they have or get.')
  cluster.endFaults()
  for (const client of [...cluster.clients, ...probes.clients]) client.finish()
  const haveConverged = await awaitWithin(cluster, electionBoundMs, () => cluster.nodes.haveConverged)
  // No client can see this, so it is an internal check.
  if (recorder.script.world.isChecked)
    assert(haveConverged, 'L3: the healed nodes did not follow one leader and catch up in time')

  tell('Every lock is read at every node. New clients then request the locks, and the reads are repeated.')
  if ((await readLocks(cluster, recorder.nodes, { isProbe: true })) === null) return
  for (const [position, node] of recorder.nodes.entries())
    probes.start('recovery', node, lockNames[position % lockNames.length])
  if (!(await awaitWithin(cluster, recoveryBoundMs, () => isQuiet(cluster)))) return
  await readLocks(cluster, recorder.nodes, { isProbe: true })

  tell('The view is compared with reads of all locks.')
  await compareView(cluster)
}

function isQuiet({ clients, probes, recorder: { calls, reads } }: Cluster): boolean {
  return (
    [...clients, ...probes.clients].every(({ isIdle }) => isIdle) &&
    !calls.some(isPending) &&
    reads.every(({ tracked }) => tracked.token !== 'waiting')
  )
}

/** Lets time pass until `isDone` returns true, or until the bound for this history has passed. */
async function awaitWithin(cluster: Cluster, usualMs: number, isDone: () => boolean): Promise<boolean> {
  if (await cluster.pass(usualMs + usualTickMs, isDone)) return true
  return cluster.pass(boundFor(cluster.history, usualMs) - usualMs, isDone)
}

/** Reads every lock at these nodes. Returns the reads, or null if one has not succeeded in time. */
async function readLocks(
  cluster: Cluster,
  nodes: readonly NodeId[],
  purpose: { isProbe: boolean },
): Promise<readonly Read[] | null> {
  const reads = nodes.flatMap((node) => lockNames.map((lock) => cluster.recorder.read(node, lock, purpose)))
  const haveSucceeded = await cluster.pass(readBoundMs + usualTickMs, () => reads.every(hasSucceeded))
  return haveSucceeded ? reads : null
}
