// `holdfast dev --nodes`, which runs a cluster in the foreground, and the commands that split, heal and show it.
import { once } from 'node:events'
import { Failure } from '../cli/common/failures.ts'
import { writeErr, writeOut } from '../cli/output/output.ts'
import { printable } from '../cli/output/table.ts'
import { startAttached, stopAttached } from './attached-cluster.ts'
import type { AttachedNode } from './attached-cluster.ts'
import { lockDirectory } from './cluster/directory-lock.ts'
import {
  defaultBases,
  describeAddresses,
  endpointsOf,
  filesOf,
  firstNodes,
  parseMember,
  readLayout,
} from './cluster/layout.ts'
import type { Layout } from './cluster/layout.ts'
import { runningNodes } from './cluster/ownership.ts'
import { quoteForShell, useCredentials } from './cluster/security.ts'
import { describeSplit, heal, split, withFaults } from './cluster/split.ts'
import { findFreeBase, isListening, portMax } from './machine/ports.ts'

export { Failure }

export interface DevClusterOptions {
  readonly nodes: number
  /** The HTTP port of the first node. */
  readonly port: number
  /** The Redis port of the first node, if the nodes serve that protocol. */
  readonly redis: number | undefined
  readonly faults: boolean
  readonly data: string
  /** Whether the other commands find `data` without a flag. */
  readonly isDefaultData: boolean
}

/** Runs the cluster until SIGINT or SIGTERM. */
export async function runCluster(options: DevClusterOptions): Promise<void> {
  const { layout, nodes } = await startCluster(options)
  const stopRequested = Promise.race(['SIGINT', 'SIGTERM'].map((signal) => once(process, signal)))
  writeOut(welcome(layout, options))
  for (const node of nodes) void node.exited.then(() => reportExit(layout, node))
  const allExited = Promise.all(nodes.map(({ exited }) => exited))
  const isStopRequested = await Promise.race([stopRequested.then(() => true), allExited.then(() => false)])
  if (!isStopRequested) throw new Failure('unreachable', 'all nodes have exited')
  await stopAttached(nodes, 'SIGTERM')
}

export async function splitCluster(data: string, words: readonly string[]): Promise<void> {
  const layout = await findRunningCluster(data)
  const side = words.map((word) => parseMember(layout, word))
  split(layout, side)
  writeOut(`${describeSplit(layout)}\n`)
}

export async function healCluster(data: string): Promise<void> {
  heal(await findRunningCluster(data))
  writeOut('All nodes are connected.\n')
}

export async function showCluster(data: string): Promise<void> {
  const { printStatus } = await import('./cluster/admin.ts')
  await printStatus(await findRunningCluster(data))
}

async function startCluster(options: DevClusterOptions): Promise<{ layout: Layout; nodes: readonly AttachedNode[] }> {
  await using _lock = await lockDirectory(readLayout(options.data).directory, 'configure')
  const layout = await planLayout(options)
  useCredentials(layout)
  return { layout, nodes: await startAttached(layout) }
}

async function findRunningCluster(data: string): Promise<Layout> {
  const layout = readLayout(data)
  useCredentials(layout)
  if ((await runningNodes(layout)).length > 0) return layout
  const advice = 'Start one with `holdfast dev --nodes 3 --faults`, or name its directory with --data'
  throw new Failure('unreachable', `no cluster is running in ${printable(layout.directory)}. ${advice}`)
}

async function planLayout({ nodes: size, port, redis, faults, data }: DevClusterOptions): Promise<Layout> {
  const saved = readLayout(data)
  const directory = printable(saved.directory)
  if ((await runningNodes(saved)).length > 0)
    throw new Failure('usage', `a cluster is already running in ${directory}. To start another, use --port and --data`)
  if (saved.nodes.length > 0 && (saved.nodes.length !== size || saved.hasChangedMembers || saved.isSecure))
    throw new Failure('usage', `${directory} has the data of a different cluster. Delete it, or use --data`)

  const nodes = firstNodes(size)
  const http = port - 1
  const sentinelOffset = defaultBases.sentinel - defaultBases.redis
  const redisBases = redis === undefined ? null : { redis: redis - 1, sentinel: redis - 1 + sentinelOffset }
  const clientPorts = [http, ...Object.values(redisBases ?? {})].flatMap((base) => nodes.map((node) => base + node))
  await checkPorts(clientPorts)
  // Only the nodes use the peer ports, so any free ones will do.
  const peer = await findFreeBase(size, { avoid: clientPorts })
  const layout = { ...saved, nodes, bases: { http, peer }, redisBases, faults: null }
  return faults ? withFaults(layout) : layout
}

async function checkPorts(ports: readonly number[]): Promise<void> {
  for (const [index, port] of ports.entries()) {
    if (port <= portMax && ports.indexOf(port) === index && !(await isListening(port))) continue
    throw new Failure('usage', `port ${port} is not available. Choose other ports with --port or --redis PORT`)
  }
}

function reportExit(layout: Layout, { number, child }: AttachedNode): void {
  if (!child.killed) writeErr(`holdfast: n${number} has exited; see ${printable(filesOf(layout, number).log)}\n`)
}

function welcome(layout: Layout, { data, isDefaultData }: DevClusterOptions): string {
  const addresses = layout.nodes.map((node) => `  n${node}  ${describeAddresses(layout, node)}\n`).join('')
  const endpoints = layout.bases.http === defaultBases.http ? '' : `HOLDFAST_ENDPOINTS=${endpointsOf(layout).join()} `
  const where = isDefaultData ? '' : ` --data ${printable(quoteForShell(data))}`
  const splitExample = `Cut n1 off from the others, and reconnect it:

  holdfast dev split 1${where}
  holdfast dev heal${where}

`
  return `${layout.nodes.length} nodes are ready (data and logs: ${printable(data)}):

${addresses}
Acquire a lock:

  ${endpoints}holdfast run hello -- echo "the lock is mine"

${layout.faults === null ? '' : splitExample}Press Control-C to stop the nodes.
`
}
