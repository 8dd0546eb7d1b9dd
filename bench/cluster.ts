// Starts a cluster of real processes for one benchmark, with free ports, a temporary directory and default settings.
// Also reads the nodes' resource usage from /proc and /metrics.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { compiledFile, thisBuild } from './builds.ts'
import type { Build } from './builds.ts'
import { Connection } from './connection.ts'
import type { Address } from './connection.ts'
import { withoutTypes } from './without-types.ts'

export interface Node {
  readonly id: string
  readonly http: Address
  /** Absent unless the cluster serves Redis clients. */
  readonly redisPort?: number | undefined
  readonly sentinelPort?: number | undefined
  readonly directory: string
  process: ChildProcess
}

/**
 * Returns the ports at which the other nodes reach the nodes that listen on `ports`. `taken` has all ports that the
 * cluster is about to bind.
 */
export type Network = (ports: readonly number[], taken: readonly number[]) => Promise<readonly number[]>

export const loopback: Network = async (ports) => ports

export interface ClusterOptions {
  readonly build: Build
  /** Where the nodes keep their data, which then outlives the cluster. By default a temporary directory is used. */
  readonly directory: string
  readonly network: Network
  /** Extra command-line flags for every node. */
  readonly flags: readonly string[]
  /** Whether the nodes load the probe (pause-probe.ts). */
  readonly isProbed: boolean
  /** The URL of another module that the nodes load first. */
  readonly preload: string
  readonly servesRedis: boolean
  /** Whether the nodes advertise an https URL, without which a client with TLS does not follow the leader. */
  readonly advertisesHttps: boolean
}

/** Resource usage since the processes started, summed over all nodes. */
export interface ResourceUsage {
  readonly cpuSeconds: number
  readonly logWrites: number
  readonly entries: number
  readonly commands: number
}

interface DataDirectory {
  readonly path: string
  readonly isKept: boolean
}

type NodeArguments = (id: string, build?: Build) => string[]

const probe = join(import.meta.dirname, 'pause-probe.ts')
const startTimeoutMs = 120_000

export class BenchCluster {
  readonly nodes: readonly Node[]
  readonly #directory: string
  readonly #arguments: NodeArguments
  readonly #removeDirectory: () => void

  private constructor(nodes: readonly Node[], { path, isKept }: DataDirectory, arguments_: NodeArguments) {
    this.nodes = nodes
    this.#directory = path
    this.#removeDirectory = () => {
      if (!isKept) rmSync(path, { recursive: true, force: true, maxRetries: 5 })
    }
    this.#arguments = arguments_
    // Registered now, so that it runs after the handlers that kill the nodes.
    process.once('exit', this.#removeDirectory)
  }

  static async start(size: number, setup: Partial<ClusterOptions> = {}): Promise<BenchCluster> {
    const { build = thisBuild, flags = [], isProbed = false, servesRedis = false, advertisesHttps = false } = setup
    const directory = setup.directory ?? mkdtempSync(join(tmpdir(), 'holdfast-bench-'))
    const ids = Array.from({ length: size }, (_, number) => `n${number + 1}`)
    const ports = await freePorts((servesRedis ? 4 : 2) * size)
    const advertised = await (setup.network ?? loopback)(ports.slice(0, size), ports)
    const members = ids.map((id, number) => `${id}=127.0.0.1:${advertised[number]}`).join(',')
    const httpPort = (id: string) => ports[size + ids.indexOf(id)] ?? 0
    const redisPort = (id: string) => ports[2 * size + ids.indexOf(id)]
    const sentinelPort = (id: string) => ports[3 * size + ids.indexOf(id)]
    const arguments_: NodeArguments = (id, ofBuild = build) => [
      ...(isProbed ? ['--expose-gc', '--import', withoutTypes(probe)] : []),
      ...(setup.preload === undefined ? [] : ['--import', setup.preload]),
      compiledFile(ofBuild, 'main.js'),
      ...['--id', id, '--members', members, '--http', `127.0.0.1:${httpPort(id)}`],
      ...(setup.network === undefined ? [] : ['--peer-listen', `127.0.0.1:${ports[ids.indexOf(id)]}`]),
      ...(servesRedis ? ['--redis', `127.0.0.1:${redisPort(id)}`, '--sentinel', `127.0.0.1:${sentinelPort(id)}`] : []),
      ...(advertisesHttps ? ['--http-url', `https://127.0.0.1:${httpPort(id)}`] : []),
      ...['--data', join(directory, id), '--log-level', 'error', ...flags],
    ]
    const nodes = ids.map((id) => ({
      id,
      http: { host: '127.0.0.1', port: httpPort(id) },
      redisPort: redisPort(id),
      sentinelPort: sentinelPort(id),
      directory: join(directory, id),
      process: startProcess(arguments_(id)),
    }))
    const cluster = new BenchCluster(nodes, { path: directory, isKept: directory === setup.directory }, arguments_)
    await Promise.all(nodes.map((node) => cluster.ready(node)))
    return cluster
  }

  /** Starts a killed node again, by default with the cluster's build. */
  restart(node: Node, build?: Build): void {
    node.process = startProcess(this.#arguments(node.id, build))
  }

  /**
   * Wipes a stopped node's disk and registers the new disk with the cluster, which would otherwise reject the node
   * (docs/operations/membership.md).
   */
  async replaceDisk(node: Node): Promise<void> {
    rmSync(node.directory, { recursive: true, force: true })
    const incarnation = await rejectedDiskId(this.#arguments(node.id))
    const others = this.nodes.filter((other) => other !== node)
    for (let trial = 0; ; trial++) {
      const connection = new Connection((await this.leader()).http)
      const response = await connection.post(`/v1/cluster/members/${node.id}/replace`, JSON.stringify({ incarnation }))
      connection.close()
      if (response.status === 200) return
      if (trial === 10 || others.length === 0) throw new Error(`replace: ${response.status} ${response.body}`)
      await pause(200)
    }
  }

  /** Starts an extra node that waits to be added at `address`. It is not in `nodes`, so the caller must stop it. */
  async startJoining(): Promise<Node & { readonly address: string }> {
    const id = `n${this.nodes.length + 1}`
    const [peerPort, port = 0] = await freePorts(2)
    const address = `127.0.0.1:${peerPort}`
    const usual = this.#arguments(id)
    const members = usual[usual.indexOf('--members') + 1] ?? ''
    const child = startProcess([...usual, '--join', members, '--peer-address', address, '--http', `127.0.0.1:${port}`])
    const http = { host: '127.0.0.1', port }
    while (child.exitCode === null && (await statusOf(http, '/healthz')) === null) await pause(20)
    return { id, http, address, directory: join(this.#directory, id), process: child }
  }

  /** Sends the signal and waits until the process has ended. */
  async end(node: Node, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const gone = exited(node.process)
    node.process.kill(signal)
    await gone
  }

  async ready(node: Node): Promise<void> {
    const until = Date.now() + startTimeoutMs
    for (;;) {
      if ((await statusOf(node.http, '/readyz')) === 200) return
      if (Date.now() > until) throw new Error(`${node.id} is not ready after ${startTimeoutMs} ms`)
      await pause(20)
    }
  }

  async leader(): Promise<Node> {
    for (;;) {
      for (const { http, process } of this.nodes) {
        if (process.exitCode !== null || process.signalCode !== null) continue
        const leader = await clusterView(http)
        const node = this.nodes.find(({ id }) => id === leader)
        if (node !== undefined) return node
      }
      await pause(20)
    }
  }

  async costs(): Promise<ResourceUsage> {
    const each = await Promise.all(this.nodes.map(costsOf))
    const sum = (pick: (costs: ResourceUsage) => number) => each.reduce((total, costs) => total + pick(costs), 0)
    return {
      cpuSeconds: sum((costs) => costs.cpuSeconds),
      logWrites: sum((costs) => costs.logWrites),
      entries: sum((costs) => costs.entries),
      commands: sum((costs) => costs.commands),
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) await this.end(node, 'SIGKILL')
    process.off('exit', this.#removeDirectory)
    this.#removeDirectory()
  }
}

/** Starts a node whose disk the cluster will reject, and reads the disk ID from its error output. */
async function rejectedDiskId(arguments_: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, arguments_, { stdio: ['ignore', 'ignore', 'pipe'] })
  const timer = setTimeout(() => child.kill('SIGKILL'), startTimeoutMs)
  let stderr = ''
  child.stderr.on('data', (text: Buffer) => {
    stderr += text.toString()
  })
  await new Promise((resolve) => child.once('close', resolve))
  clearTimeout(timer)
  const incarnation = /"incarnation":"([0-9a-f]{32})"/.exec(stderr)?.[1]
  if (incarnation === undefined) throw new Error(`a node with an empty disk was not refused: ${stderr}`)
  return incarnation
}

async function exited(child: ChildProcess): Promise<void> {
  if (child.exitCode === null && child.signalCode === null) await new Promise((resolve) => child.once('exit', resolve))
}

function startProcess(arguments_: readonly string[]): ChildProcess {
  const child = spawn(process.execPath, arguments_, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  // Runs even if the benchmark fails: a cluster left behind would disturb later runs.
  const kill = (): void => void child.kill('SIGKILL')
  process.once('exit', kill)
  child.once('exit', () => process.off('exit', kill))
  return child
}

export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => new Promise((resolve) => server.once('listening', resolve))))
  const ports = servers.map((server) => {
    const address = server.address()
    if (address === null || typeof address === 'string') throw new Error('a TCP server has a port')
    return address.port
  })
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  return ports
}

/** Returns the status code of a GET request, or null if there is no response. */
async function statusOf(address: Address, path: string): Promise<number | null> {
  const connection = new Connection(address)
  try {
    return (await connection.get(path)).status
  } catch {
    return null
  } finally {
    connection.close()
  }
}

async function clusterView(address: Address): Promise<unknown> {
  const connection = new Connection(address)
  try {
    const view: unknown = JSON.parse((await connection.get('/v1/cluster')).body)
    return typeof view === 'object' && view !== null && 'leader' in view ? view.leader : null
  } catch {
    return null
  } finally {
    connection.close()
  }
}

async function costsOf({ http, process }: Node): Promise<ResourceUsage> {
  const connection = new Connection(http)
  const { body } = await connection.get('/metrics')
  connection.close()
  const metric = (name: string) => metricIn(body, name) || 0
  return {
    cpuSeconds: cpuSecondsOf(process.pid),
    logWrites: metric('holdfast_log_writes_total'),
    entries: metric('holdfast_entries_proposed_total'),
    commands: metric('holdfast_commands_proposed_total'),
  }
}

/** User and system time of all threads, from /proc; 0 where there is no /proc. */
export function cpuSecondsOf(pid: number | undefined): number {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /, '')
      .split(' ')
    const ticksPerSecond = 100
    return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond
  } catch {
    return 0
  }
}

export function metricIn(text: string, name: string): number {
  return Number(new RegExp(`^${name}(?:{[^}]*})? (\\S+)$`, 'm').exec(text)?.[1] ?? NaN)
}
