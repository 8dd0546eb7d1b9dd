// Starts and stops the process of one node. Commands for the same node wait for each other.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { packageFile } from '../../base/package-files.ts'
import { Failure } from '../../cli/common/failures.ts'
import { isSystemError, writeErr } from '../../cli/output/output.ts'
import { spawnDetached } from '../machine/detached-process.ts'
import { lockFile } from '../machine/file-lock.ts'
import { pollUntil } from '../machine/polling.ts'
import { host } from '../machine/ports.ts'
import { filesOf, peerAddressOf, saveText, urlOf } from './layout.ts'
import type { Layout } from './layout.ts'
import type { WrapperOptions } from './node-wrapper.ts'
import { findNode, isRunning } from './ownership.ts'
import type { NodeState } from './ownership.ts'
import { prepareSecureNode } from './security.ts'
import { splitFileOf } from './split.ts'

export interface LaunchOptions {
  /** Whether the node dies with this process. Default: false. */
  readonly isAttached?: boolean
  /** More flags for the node. */
  readonly flags?: readonly string[]
}

export interface NodeProcess {
  readonly child: ChildProcess
  /** Resolves to the exit code, or to null if a signal has ended the process. */
  readonly exited: Promise<number | null>
}

const gracefulStopMs = 10_000
const killMs = 10_000
const exitMs = 2000

/** Keeps other commands from starting or stopping the node until the result is disposed of. */
export function lockNode(layout: Layout, node: number): Promise<AsyncDisposable> {
  return lockFile(filesOf(layout, node).lock)
}

/** Starts the process of a node that is down, and does not wait for it. Call with the node locked. */
export async function launchNode(layout: Layout, node: number, options: LaunchOptions = {}): Promise<NodeProcess> {
  const { isAttached = false, flags = [] } = options
  const files = filesOf(layout, node)
  mkdirSync(files.data, { recursive: true })
  const security = layout.isSecure ? await prepareSecureNode(layout, node) : []
  const args = [...programOf(layout, node, isAttached), ...flagsOf(layout, node), ...security, ...flags]
  // The node inherits this lock, and holds it for as long as it runs (ownership.ts).
  await using log = await lockFile(files.log)
  const child = spawnDetached(args, { input: isAttached ? 'pipe' : 'ignore', output: log.fd })
  if (child.pid !== undefined) saveText(files.pid, `${child.pid}\n`)
  const exited = new Promise<number | null>((resolve) => child.once('exit', resolve))
  await once(child, 'spawn')
  return { child, exited }
}

function programOf(layout: Layout, node: number, isAttached: boolean): readonly string[] {
  const { bases, faults } = layout
  if (!isAttached && faults === null) return [fileURLToPath(packageFile('build/src/main.js'))]
  const relay = faults && {
    id: `n${node}`,
    port: bases.peer + node,
    nodePort: faults.listenBase + node,
    splitFile: splitFileOf(layout),
  }
  const options: WrapperOptions = { isAttached, relay }
  return [fileURLToPath(packageFile('build/src/local/cluster/node-wrapper.js')), JSON.stringify(options)]
}

function flagsOf(layout: Layout, node: number): readonly string[] {
  const { nodes, bases, redisBases, faults } = layout
  const members = nodes.map((member) => `n${member}=${peerAddressOf(layout, member)}`).join()
  const flags = ['--id', `n${node}`]
  // After a membership change, initial members also use --join, so that an empty disk cannot bootstrap a second cluster.
  if (layout.hasChangedMembers || !nodes.includes(node))
    flags.push('--join', members, '--peer-address', peerAddressOf(layout, node))
  else flags.push('--members', members)
  flags.push('--http', `${host}:${bases.http + node}`, '--http-url', urlOf(layout, node))
  flags.push('--peer-listen', `${host}:${(faults?.listenBase ?? bases.peer) + node}`)
  if (redisBases !== null)
    flags.push('--redis', `${host}:${redisBases.redis + node}`, '--sentinel', `${host}:${redisBases.sentinel + node}`)
  return [...flags, '--data', filesOf(layout, node).data]
}

/** Signals a node if it runs, and waits until it has closed its files. */
export async function stopNode(layout: Layout, node: number, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
  await using _lock = await lockNode(layout, node)
  const isDown = async (): Promise<boolean> => !(await isRunning(layout, node))
  await signalNode(layout, node, signal)
  if (!(await pollUntil(isDown, gracefulStopMs))) {
    writeErr(`n${node} did not stop within 10 s; killing it\n`)
    await signalNode(layout, node, 'SIGKILL')
    if (!(await pollUntil(isDown, killMs))) throw new Failure('refused', `n${node} is still running after SIGKILL`)
  }
  rmSync(filesOf(layout, node).pid, { force: true })
}

async function signalNode(layout: Layout, node: number, signal: NodeJS.Signals): Promise<void> {
  const state = await findSettledNode(layout, node)
  if (state.kind === 'down') return
  if (state.kind === 'foreign') throw new Failure('refused', `n${node} is still running, ${describeForeign(state)}`)
  try {
    process.kill(state.pid, signal)
  } catch (error) {
    if (isSystemError(error, 'ESRCH')) return
    const why = `this user may not signal its process ${state.pid}`
    throw new Failure('refused', `n${node} is still running, because ${why}`, { cause: error })
  }
}

/** A node that is exiting looks foreign for a moment, because it closes its files one by one. */
export async function findSettledNode(layout: Layout, node: number): Promise<NodeState> {
  await pollUntil(async () => (await findNode(layout, node)).kind !== 'foreign', exitMs)
  return findNode(layout, node)
}

export function describeForeign({ pid }: { readonly pid: number | null }): string {
  const advice = pid === null ? 'Stop it where it was started' : `To stop it, run: kill ${pid}`
  return `but another program has started it, or its process is not visible here. ${advice}`
}
