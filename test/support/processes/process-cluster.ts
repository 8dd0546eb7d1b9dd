// Runs test clusters of real processes, on free ports and in a temporary directory. Nodes can be started, killed and
// paused, and are always cleaned up by process ID. The helpers wait for conditions, never for a fixed time.
import type { ChildProcess } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { spawnForTest } from './end-with-test.ts'
import { built } from '../checkout.ts'
import { call } from './http-client.ts'
import { cpuWaitMs } from './cpu-wait.ts'

const main = built('src/main.js')
const loopback = '127.0.0.1'
/** The timeout of `until`, excluding time that this process waited for a CPU. */
const timeoutMs = 60_000

export type Flags = Readonly<Record<string, string>>

/**
 * Election timeouts that outlast a stall of the whole machine, for tests that need a leader at a given moment, as
 * `holdfast status` does. A leader that stops or is killed is still replaced at once, but the first election takes five
 * seconds. A single node does not need them, because it never loses its quorum.
 */
export const stableLeader: Flags = { 'election-timeout-min-ms': '4500', 'election-timeout-max-ms': '5500' }

export interface NodeAddress {
  readonly id: string
  /** The address to listen on; loopback by default. */
  readonly host?: string
  readonly httpPort: number
  readonly peerPort: number
}

/** Overrides for how a node is launched and where it keeps its files. */
export interface Installation {
  /** Name of the data directory and the log file; the node's ID by default. */
  readonly name?: string
  /** The path of an alternative server build. */
  readonly program?: string
  /** A wrapper command that runs the node, for example in a network namespace. */
  readonly through?: readonly string[]
  /** Flags for every start. */
  readonly flags?: Flags
  /** Keeps V8's optimizing compiler, for a node under sustained load. In a short test, it only adds CPU time. */
  readonly isOptimized?: boolean
}

export class ClusterNode {
  readonly id: string
  readonly url: string
  readonly place: NodeAddress
  readonly directory: string
  readonly #flags: Flags
  readonly #command: readonly string[]
  readonly #logPath: string
  #process: ChildProcess | null = null
  #exit: Promise<number | null> = Promise.resolve(null)

  constructor(place: NodeAddress, members: string, folder: string, installation: Installation = {}) {
    const { name = place.id, program = main, through = [], flags, isOptimized = false } = installation
    const http = `${place.host ?? loopback}:${place.httpPort}`
    this.place = place
    this.id = place.id
    this.url = `http://${http}`
    this.directory = join(folder, name)
    this.#logPath = join(folder, `${name}.log`)
    this.#flags = { id: place.id, members, http, data: this.directory, ...flags }
    this.#command = [...through, process.execPath, ...(isOptimized ? [] : ['--no-opt']), program]
  }

  get pid(): number {
    const pid = this.#process?.pid
    if (pid === undefined) throw new Error(`${this.id} was never started`)
    return pid
  }

  /** The node's whole log, across restarts. */
  get log(): string {
    return readFileSync(this.#logPath, 'utf8')
  }

  /** Starts the process without waiting for it. `flags` override the defaults. */
  start(flags: Flags = {}): void {
    const log = openSync(this.#logPath, 'a')
    const given = Object.entries({ ...this.#flags, ...flags }).flatMap(([flag, value]) => [`--${flag}`, value])
    const [command = '', ...words] = [...this.#command, ...given]
    // Linux can divide the CPU equally among sessions (autogroup). In the test's session, all nodes together would get
    // only as much as one CLI process or watchdog, each of which has a session of its own.
    const started = spawnForTest(command, words, { stdio: ['ignore', log, log], detached: true })
    closeSync(log)
    this.#process = started
    this.#exit = new Promise((resolve) => started.once('exit', (code) => resolve(code)))
  }

  /** The exit code; null after a signal. */
  exited(): Promise<number | null> {
    return this.#exit
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.kill(signal)
  }

  async kill(): Promise<void> {
    this.signal('SIGKILL')
    await this.exited()
  }

  /** Shuts the node down and returns its exit code. */
  stop(): Promise<number | null> {
    this.signal('SIGTERM')
    return this.exited()
  }

  /** Waits until /readyz returns 200. */
  async ready(): Promise<void> {
    await until(
      `${this.id} is ready`,
      async () => (await call(`${this.url}/readyz`, { method: 'GET', timeoutMs: 1000 })).status === 200,
    )
  }

  /** Returns the node's view of the cluster, or null if it does not respond. */
  async view(): Promise<ClusterView | null> {
    try {
      const { body } = await call(`${this.url}/v1/cluster`, { method: 'GET', timeoutMs: 1000 })
      return body as unknown as ClusterView
    } catch {
      return null
    }
  }
}

export interface ClusterView {
  readonly self: string
  readonly leader: string | null
  readonly term: number
  readonly appliedIndex: number
}

export class ProcessCluster {
  readonly nodes: readonly ClusterNode[]
  /** The member list in the format of --members. */
  readonly members: string
  readonly directory: string

  private constructor(places: readonly NodeAddress[], folder: string, flags: Flags) {
    this.members = places.map(({ id, peerPort }) => `${id}=${loopback}:${peerPort}`).join(',')
    this.nodes = places.map((place) => new ClusterNode(place, this.members, folder, { flags }))
    this.directory = folder
  }

  /** Starts a cluster and waits until all nodes are ready. Everything is removed when the test ends. */
  static async start(t: Test, size: number, flags: Flags = {}): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.prepare(t, size, flags)
    for (const node of cluster.nodes) node.start()
    await Promise.all(cluster.nodes.map((node) => node.ready()))
    return cluster
  }

  /** Creates a cluster without starting its nodes. `flags` apply to every start of a node. */
  static async prepare(t: Test, size: number, flags: Flags = {}): Promise<ProcessCluster> {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-test-'))
    const places: NodeAddress[] = []
    for (let n = 1; n <= size; n++) places.push({ id: `n${n}`, httpPort: await freePort(), peerPort: await freePort() })
    const cluster = new ProcessCluster(places, folder, flags)
    const kill = (): void => {
      for (const node of cluster.nodes) node.signal('SIGKILL')
    }
    process.once('exit', kill)
    t.teardown(async () => {
      kill()
      await Promise.all(cluster.nodes.map((node) => node.exited()))
      process.off('exit', kill)
      rmSync(folder, { recursive: true, force: true })
    })
    return cluster
  }

  node(id: string): ClusterNode {
    const found = this.nodes.find((node) => node.id === id)
    if (found === undefined) throw new Error(`there is no node ${id}`)
    return found
  }

  /** Waits for a leader that a majority follows, and returns it. */
  leader(): Promise<ClusterNode> {
    return until('a leader is known', async () => {
      const views = (await Promise.all(this.nodes.map((node) => node.view()))).filter((view) => view !== null)
      for (const { self, leader } of views) {
        const followers = views.filter((view) => view.leader === self)
        if (leader === self && followers.length * 2 > this.nodes.length) return this.node(self)
      }
      return null
    })
  }

  async followers(): Promise<readonly ClusterNode[]> {
    return this.othersThan(await this.leader())
  }

  /** A test that has looked up the leader must use this instead of `followers`, because the leader may change. */
  othersThan(node: ClusterNode): readonly ClusterNode[] {
    return this.nodes.filter((other) => other !== node)
  }
}

/** Polls until the callback returns something other than null, undefined or false. Errors count as null. */
export async function until<Value extends NonNullable<unknown>>(
  what: string,
  poll: () => Promise<Value | null | undefined | false>,
  everyMs = 20,
): Promise<Value> {
  const passedMs = (): number => performance.now() - cpuWaitMs()
  const givenUpAt = passedMs() + timeoutMs
  let lastError: unknown = null
  while (passedMs() < givenUpAt) {
    try {
      const found = await poll()
      if (found !== null && found !== undefined && found !== false) return found
    } catch (error) {
      lastError = error
    }
    await new Promise((resolve) => setTimeout(resolve, everyMs))
  }
  throw new Error(`timed out after ${timeoutMs} ms, waiting until ${what}`, { cause: lastError })
}

/** Returns an unused port below the ephemeral port range. */
export async function freePort(): Promise<number> {
  return (await freePortRange(1)) + 1
}

/** Reserves `count` consecutive unused ports until this process exits, and returns the port just below them. */
export async function freePortRange(count: number): Promise<number> {
  for (;;) {
    const base = 15_000 + Math.floor(Math.random() * 15_000)
    const ports = Array.from({ length: count }, (_, n) => base + 1 + n)
    const free = await Promise.all(ports.map(async (port) => (await reserve(port)) && isFree(port)))
    if (free.every(Boolean)) return base
  }
}

/**
 * A TCP port looks unused while its server is starting or down, so another test file could take it. The UDP port with
 * the same number therefore serves as a lock between test processes.
 */
function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref()
    socket.once('error', () => socket.close(() => resolve(false)))
    socket.bind(port, loopback, () => resolve(true))
  })
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, loopback, () => server.close(() => resolve(true)))
  })
}
