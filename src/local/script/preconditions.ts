// The conditions that several commands of `cluster.sh` require.
import { join } from 'node:path'
import { Failure } from '../../cli/common/failures.ts'
import { readLayout } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { runningNodes } from '../cluster/ownership.ts'
import { describeSplit } from '../cluster/split.ts'
import { tryLockFile } from '../machine/file-lock.ts'

export const changeLockFile = 'restart.lock'

export function noClusterText({ directory }: Layout): string {
  return `no cluster in ${directory}. Run ./cluster.sh up to start one`
}

export function requireCluster(layout: Layout): void {
  if (layout.nodes.length === 0) throw new Failure('usage', noClusterText(layout))
}

export async function isAnyRunning(layout: Layout): Promise<boolean> {
  return (await runningNodes(layout)).length > 0
}

export async function requireRunning(layout: Layout): Promise<void> {
  if (await isAnyRunning(layout)) return
  const advice = 'Run ./cluster.sh up to start them'
  throw new Failure('unreachable', `no node of the cluster in ${layout.directory} is running. ${advice}`)
}

/** For commands that wait until nodes are ready, which a node without quorum never is. */
export function requireConnected(layout: Layout): void {
  if (describeSplit(layout) !== null) throw new Failure('refused', 'the network is split. Run ./cluster.sh heal first')
}

/** Runs a restart or a membership change, with the current layout. Two at once could lose quorum. */
export async function exclusively<Result>(
  layout: Layout,
  change: (layout: Layout) => Promise<Result>,
): Promise<Result> {
  requireConnected(layout)
  await using lock = await tryLockFile(join(layout.directory, changeLockFile))
  if (lock === null) throw new Failure('refused', 'another restart or membership change is in progress')
  return await change(readLayout(layout.directory))
}
