// Finds out whether a node runs, and which process it is. A port or a process ID proves nothing, because another program
// may have taken it over. So a node is recognized by two locks that it owns in the cluster's directory:
//
// - Every node locks its Raft log, however it was started.
// - A node that was started here also writes to nN.log, and locks that file. Only such a node is ever signaled.
import { existsSync, readlinkSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { isSystemError } from '../../cli/output/output.ts'
import { findDatabaseOwner, isDatabaseOpen } from '../machine/database-lock.ts'
import { isFileLocked } from '../machine/file-lock.ts'
import { filesOf, possibleNodes, readNumbers } from './layout.ts'
import type { Layout } from './layout.ts'

export type NodeState =
  | { readonly kind: 'down' }
  | { readonly kind: 'managed'; readonly pid: number }
  /** The node was started by hand, or where this process cannot see it. */
  | { readonly kind: 'foreign'; readonly pid: number | null }

export async function findNode(layout: Layout, node: number): Promise<NodeState> {
  const files = filesOf(layout, node)
  const [pid = null] = readNumbers(files.pid) ?? []
  const isWriter = pid === null ? false : writesTo(pid, files.log)
  if (pid !== null && isWriter === true) return { kind: 'managed', pid }
  const isLogLocked = await isFileLocked(files.log)
  if (pid !== null && isWriter === 'unknown' && isLogLocked) return { kind: 'managed', pid }

  const raftLog = join(files.data, 'log')
  if (!isLogLocked && !(await isDatabaseOpen(raftLog))) return { kind: 'down' }
  const owner = findDatabaseOwner(raftLog)
  if (owner !== null && writesTo(owner, files.log) === true) return { kind: 'managed', pid: owner }
  return { kind: 'foreign', pid: owner ?? (isWriter === 'unknown' ? pid : null) }
}

export async function isRunning(layout: Layout, node: number): Promise<boolean> {
  return (await findNode(layout, node)).kind !== 'down'
}

export async function runningNodes(layout: Layout): Promise<readonly number[]> {
  const areRunning = await Promise.all(layout.nodes.map((node) => seemsToRun(layout, node)))
  return layout.nodes.filter((_, index) => areRunning[index])
}

/** A user who may not test the lock of another user's node can still inspect the cluster, but never delete it. */
async function seemsToRun(layout: Layout, node: number): Promise<boolean> {
  try {
    return await isRunning(layout, node)
  } catch (error) {
    if (!isSystemError(error, 'EACCES')) throw error
    return findDatabaseOwner(join(filesOf(layout, node).data, 'log')) !== null
  }
}

/** The members, and any node that an interrupted `add` has left behind. */
export function knownNodes(layout: Layout): readonly number[] {
  return possibleNodes.filter((node) => layout.nodes.includes(node) || existsSync(filesOf(layout, node).pid))
}

/** Whether `log` is the standard output of a process. Only Linux tells, and only about a process without other privileges. */
function writesTo(pid: number, log: string): boolean | 'unknown' {
  if (process.platform !== 'linux') return 'unknown'
  const output = `/proc/${pid}/fd/1`
  try {
    // The link follows a directory that is renamed. In a container, the same path can be another file.
    const path = readlinkSync(output)
    if (path === log) return isSameFile([output, log])
    if (basename(path) !== `${basename(log)} (deleted)`) return false
    // The log was deleted, or the directory was moved to another file system, which copies and deletes it.
    return !existsSync(dirname(path)) || isSameFile([`/proc/${pid}/root${dirname(path)}`, dirname(log)])
  } catch (error) {
    return isSystemError(error, 'EACCES') ? 'unknown' : false
  }
}

function isSameFile(paths: readonly [string, string]): boolean {
  const [first, second] = paths.map((path) => statSync(path, { bigint: true }))
  return first?.dev === second?.dev && first?.ino === second?.ino
}
