// The commands of `cluster.sh` that add, remove and replace a member.
import { join } from 'node:path'
import { assert } from '../../base/assert.ts'
import { replaceDisk } from '../../cli/commands/cluster.ts'
import { addMember, bestView, removeMember } from '../../cli/commands/members.ts'
import { exitCodes } from '../../cli/common/exit-codes.ts'
import { Failure } from '../../cli/common/failures.ts'
import { exitCodes as nodeExitCodes } from '../../server/exit-codes.ts'
import { connectAsAdmin } from '../cluster/admin.ts'
import { filesOf, isBootstrapped, peerAddressOf, readLayout, saveLayout } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { launchNode, lockNode, stopNode } from '../cluster/node-process.ts'
import { isRunning } from '../cluster/ownership.ts'
import { isReady, reportExit, startTimeoutMs, waitUntilReady } from '../cluster/readiness.ts'
import { saveEnvFile } from '../cluster/security.ts'
import { pollUntil } from '../machine/polling.ts'
import { adviceToMove, checkPortsAreFree } from './base-ports.ts'
import { reportFailure, say, sayListening } from './messages.ts'
import { deleteNode, ensureStarted, requireHttpPort } from './nodes.ts'
import { requireRunning } from './preconditions.ts'

/** Resolves to the CLI's exit code if the cluster cannot be called. */
export async function add(layout: Layout, node: number): Promise<number | void> {
  if (layout.nodes.includes(node)) {
    if (await isListed(layout, node)) return say(`n${node} is already a member`)
    const advice = `Run ./cluster.sh remove ${node} to delete its data, then add it again`
    throw new Failure('refused', `n${node} was removed from the cluster. ${advice}`)
  }
  try {
    await requireRunning(layout)
    await listMembers(layout)
  } catch (error) {
    return exitCodes[reportFailure(error).ending].code
  }
  if (!(await isRunning(layout, node))) await checkPortsAreFree(layout, [node], adviceToMove(layout))
  await ensureStarted(layout, node)
  // The node is recorded first, so that an interruption cannot leave a member that later commands do not know.
  const grown = saveMembers(layout, [...layout.nodes, node])
  try {
    await using cluster = await connectAsAdmin(layout)
    await addMember(cluster, `n${node}`, peerAddressOf(layout, node), { force: false })
  } catch (error) {
    reportFailure(error)
    if (!(await isListed(layout, node))) {
      save(layout)
      await discard(layout, node)
      throw new Failure('refused', `n${node} was not added`)
    }
  }
  await waitUntilReady(grown, node)
  sayListening(grown, node)
}

export async function remove(layout: Layout, node: number): Promise<void> {
  if (!layout.nodes.includes(node)) return say(`n${node} is not a member`)
  await requireRunning(layout)
  if (await isListed(layout, node)) {
    await using cluster = await connectAsAdmin(layout)
    await removeMember(cluster, `n${node}`, { force: false }).catch((error: unknown) => {
      reportFailure(error)
      throw new Failure('refused', `n${node} was not removed`)
    })
  }
  const others = layout.nodes.filter((member) => member !== node)
  saveMembers(layout, others)
  await discard(layout, node)
  say(`deleted the data of n${node}`)
}

/** Readmits a member that has lost its data. Started with an empty directory, it creates a new disk, which its peers reject. */
export async function replace(layout: Layout, node: number): Promise<number | void> {
  const healthy = `n${node} is a healthy member; there is nothing to replace`
  if ((await isRunning(layout, node)) && (await isReady(layout, node))) return say(healthy)
  await stopNode(layout, node)
  await requireHttpPort(layout, node)
  // A node that is started with --join would wait instead of being rejected.
  if (layout.hasChangedMembers && !isBootstrapped(layout, node)) {
    await remove(layout, node)
    return add(readLayout(layout.directory), node)
  }
  if ((await tryToStart(layout, node)) === 'ready') return say(healthy)
  await using cluster = await connectAsAdmin(layout)
  await replaceDisk(cluster, `n${node}`, await readDiskId(layout, node)).catch((error: unknown) => {
    reportFailure(error)
    throw new Failure('refused', `the disk of n${node} was not replaced; it is safe to retry`)
  })
  await ensureStarted(layout, node)
  await waitUntilReady(layout, node)
  sayListening(layout, node)
}

async function tryToStart(layout: Layout, node: number): Promise<'ready' | 'rejected'> {
  await using _lock = await lockNode(layout, node)
  const { child } = await launchNode(layout, node)
  const hasExited = (): boolean => child.exitCode !== null || child.signalCode !== null
  if (!(await pollUntil(async () => hasExited() || (await isReady(layout, node)), startTimeoutMs)))
    throw new Failure(
      'unreachable',
      `n${node} was neither rejected nor ready within 60 s; see ./cluster.sh logs ${node}`,
    )
  if (!hasExited()) return 'ready'
  if (child.exitCode === nodeExitCodes.stranger.code) return 'rejected'
  reportFailure(reportExit(layout, node))
  throw new Failure('refused', `n${node} exited for another reason than a lost disk, so its disk was not replaced`)
}

async function readDiskId(layout: Layout, node: number): Promise<string> {
  const { openLevelLogStore } = await import('../../storage/level-log-store.ts')
  const store = await openLevelLogStore(join(filesOf(layout, node).data, 'log'))
  const { meta } = store.stored
  await store.close()
  assert(meta !== null, 'a node stores its disk ID before it contacts its peers')
  return meta.diskId
}

async function listMembers(layout: Layout): Promise<readonly string[]> {
  await using cluster = await connectAsAdmin(layout)
  const view = await bestView(cluster)
  if (view === null) throw new Failure('unreachable', 'no member responded; see ./cluster.sh status')
  return view.members.map(({ id }) => id)
}

/** Whether the cluster lists the node as a member. Assumes that it does if no node responds. */
async function isListed(layout: Layout, node: number): Promise<boolean> {
  const members = await listMembers(layout).catch(() => null)
  return members?.includes(`n${node}`) ?? true
}

function saveMembers(layout: Layout, nodes: readonly number[]): Layout {
  const changed = { ...layout, nodes: nodes.toSorted((a, b) => a - b), hasChangedMembers: true }
  save(changed)
  return changed
}

function save(layout: Layout): void {
  saveLayout(layout)
  if (layout.isSecure) saveEnvFile(layout)
}

async function discard(layout: Layout, node: number): Promise<void> {
  await stopNode(layout, node)
  deleteNode(layout, node)
}
