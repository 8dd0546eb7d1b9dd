// The commands of `cluster.sh` that start, stop and delete nodes.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { Failure } from '../../cli/common/failures.ts'
import { filesOf, layoutFiles } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { describeForeign, findSettledNode, launchNode, lockNode, stopNode } from '../cluster/node-process.ts'
import { knownNodes } from '../cluster/ownership.ts'
import { becomesReady, waitUntilResponding } from '../cluster/readiness.ts'
import { securityFilesOf } from '../cluster/security.ts'
import { heal } from '../cluster/split.ts'
import { isListening } from '../machine/ports.ts'
import { adviceToMove } from './base-ports.ts'
import { reportFailure, say, sayListening } from './messages.ts'
import { changeLockFile } from './preconditions.ts'

/** How long `start` waits for a quorum, which the first node to start does not have. */
const quorumWaitMs = 3000

export async function start(layout: Layout, node: number): Promise<void> {
  await ensureStarted(layout, node)
  // A node that responds may still exit, if its peers reject it or its disk is damaged.
  if (!(await becomesReady(layout, node, quorumWaitMs)))
    say(`n${node} is not ready yet: it may be unable to reach a quorum, or be catching up`)
  sayListening(layout, node)
}

/** Starts a node unless it runs, and waits until it responds. */
export async function ensureStarted(layout: Layout, node: number, flags: readonly string[] = []): Promise<void> {
  await using _lock = await lockNode(layout, node)
  const state = await findSettledNode(layout, node)
  if (state.kind === 'foreign') throw new Failure('refused', `n${node} is already running, ${describeForeign(state)}`)
  if (state.kind === 'down') {
    await requireHttpPort(layout, node)
    await launchNode(layout, node, { flags })
  }
  await waitUntilResponding(layout, node)
}

/** The response of another program would be taken for that of the node. The node itself reports a conflict on its other ports. */
export async function requireHttpPort(layout: Layout, node: number): Promise<void> {
  const port = layout.bases.http + node
  if (await isListening(port))
    throw new Failure('refused', `port ${port} is in use by another program. ${adviceToMove(layout)}`)
}

export async function stop(layout: Layout, node: number, signal?: 'SIGKILL'): Promise<void> {
  await stopNode(layout, node, signal)
  say(`n${node} is down`)
}

/** Stops all nodes. A split ends with them. */
export async function down(layout: Layout): Promise<void> {
  await forEachNode(knownNodes(layout), (node) => stop(layout, node))
  heal(layout)
}

/** Deletes only what `cluster.sh` and its nodes have created. */
export async function wipe(layout: Layout): Promise<void> {
  const { directory } = layout
  const nodes = knownNodes(layout)
  await down(layout).catch((error: unknown) => {
    reportFailure(error)
    throw new Failure('refused', 'a node could not be stopped, so nothing was deleted')
  })
  for (const node of nodes) deleteNode(layout, node)
  deleteFiles([...layoutFiles, changeLockFile].map((name) => join(directory, name)))
  if (layout.isSecure) deleteFiles(Object.values(securityFilesOf(layout)))
  say(`deleted all cluster data in ${directory}`)
}

/** Call only after `stopNode`. */
export function deleteNode(layout: Layout, node: number): void {
  deleteFiles(Object.values(filesOf(layout, node)))
}

function deleteFiles(paths: readonly string[]): void {
  for (const path of paths) rmSync(path, { recursive: true, force: true })
}

/** Runs an action for all nodes at once, and lets each finish. It reports all failures but the last, which it throws. */
export async function forEachNode(nodes: readonly number[], action: (node: number) => Promise<void>): Promise<void> {
  const results = await Promise.allSettled(nodes.map(action))
  const errors = results.flatMap((result): unknown[] => (result.status === 'rejected' ? [result.reason] : []))
  for (const error of errors.slice(0, -1)) reportFailure(error)
  if (errors.length > 0) throw errors.at(-1)
}
