// A cluster with default settings whose nodes can be slow, and its real clients, on virtual time. The liveness
// simulation and its scripted histories both use it.
import type { Duplex } from 'node:stream'
import { assert, unreachable } from '../../../../src/base/assert.ts'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { ClusterVersion, NodeId } from '../../../../src/base/ids.ts'
import type { ExchangeRequest, ExchangeResponse } from '../../../../src/client/connections/exchange.ts'
import { LockClient } from '../../../../src/client/index.ts'
import type { ClientOptions } from '../../../../src/client/index.ts'
import type { Report } from '../../../../src/node/host/host.ts'
import type { Replica } from '../../../../src/node/replica.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import { ClientMachine } from '../../../../src/testing/client-machine.ts'
import { exchangeInProcess, PipeEnd } from '../../../../src/testing/in-process-http.ts'
import { Member } from '../../../../src/testing/member.ts'
import type { HttpServers } from '../../../../src/testing/member.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import type { RandomSource } from '../../../../src/testing/random.ts'
import { VirtualTime } from '../../../../src/testing/virtual-time.ts'
import type { VirtualProcess } from '../calls/simulated-process.ts'
import { PeerNetwork } from './network.ts'
import type { Path } from './network.ts'
import { Processor } from './processor.ts'
import type { Cycle } from './processor.ts'
import { precondition } from '../../../support/harness-error.ts'

/** A fault of one node. Network faults affect its links to `peers`, by default all of them. */
export type Fault =
  | { readonly kind: 'crash' }
  | { readonly kind: 'disk'; readonly writeMs: number }
  | { readonly kind: 'pauses'; readonly stoppedMs: number; readonly runningMs: number }
  | { readonly kind: 'work'; readonly workingMs: number; readonly idleMs: number }
  | ({ readonly peers?: readonly NodeId[] } & (
      | { readonly kind: 'latency'; readonly roundTripMs: number }
      | { readonly kind: 'bandwidth'; readonly bytesPerSecond: number }
      | { readonly kind: 'cut' | 'firewall'; readonly direction: Direction }
    ))

type Direction = 'in' | 'out' | 'both'

/** The write time of a hung disk, which outlasts every run. */
export const hungMs = 3_600_000

interface Machine {
  readonly member: Member
  readonly process: VirtualProcess
  readonly processor: Processor
  readonly disk: { writeMs: number }
}

export interface LogLine {
  readonly node: NodeId
  readonly at: number
  /** The node's current term. */
  readonly term: number
  readonly message: string
}

export interface ClusterOptions {
  readonly nodes: number
  readonly seed: number
  /** Default: each node builds its own. */
  readonly servers?: HttpServers | undefined
  /** Like `servers`, for servers that run on their node's CPU. */
  readonly serversOf?: (processor: Processor) => HttpServers
  /** The access key of all clients and requests. Default: none. */
  readonly accessKey?: string | undefined
  readonly maxVersion?: ClusterVersion
  readonly preferredLeaders?: readonly NodeId[]
  /** The share of a core that each process uses outside its event loop, as the compiler does in a young one. Default: 0. */
  readonly backgroundShare?: number
  /** For each node, what differs from these options. `Member` may be that of another release. */
  readonly overrides?: readonly Partial<ClusterOptions>[]
  readonly Member?: typeof Member
}

export class SlowCluster {
  readonly time = new VirtualTime()
  readonly ids: readonly NodeId[]
  /** What all nodes have logged. */
  readonly log: LogLine[] = []
  readonly #network = new PeerNetwork(this.time)
  readonly #chance: RandomSource
  readonly #accessKey: string | undefined
  readonly #machines = new Map<NodeId, Machine>()
  readonly #clients = new Map<LockClient, ClientMachine>()

  private constructor({ nodes, seed, accessKey }: ClusterOptions) {
    this.#accessKey = accessKey
    this.ids = Array.from({ length: nodes }, (_, position) => asNodeId(`n${position + 1}`))
    this.#chance = createSeededRandom(seed)
  }

  static async start(options: ClusterOptions): Promise<SlowCluster> {
    const cluster = new SlowCluster(options)
    for (const [at, id] of cluster.ids.entries())
      await cluster.#addMachine(id, { ...options, ...options.overrides?.[at] })
    for (const { member } of cluster.#machines.values()) member.start()
    await cluster.time.until(() => cluster.ready.length === options.nodes, 'every node is ready')
    for (const { member } of cluster.#machines.values()) await member.open()
    return cluster
  }

  /** The nodes that pass `/readyz`. */
  get ready(): readonly NodeId[] {
    return this.ids.filter((id) => this.replicaOf(id)?.fitness.canServeClients === true)
  }

  /** The highest term in which a node leads, or 0. */
  get term(): number {
    return Math.max(...this.ids.map((id) => this.#machine(id).member.leaderTerm ?? 0))
  }

  get leader(): NodeId | null {
    const { term } = this
    return this.ids.find((id) => this.#machine(id).member.leaderTerm === term) ?? null
  }

  replicaOf(id: NodeId): Replica | null {
    return this.#machine(id).member.node?.replica ?? null
  }

  /** Puts two groups of nodes into different regions. */
  separate(some: readonly NodeId[], others: readonly NodeId[], roundTripMs: number): void {
    for (const a of some)
      for (const b of others)
        this.#network.path(a, b).distanceMs = this.#network.path(b, a).distanceMs = roundTripMs / 2
  }

  /** Starts a fault. Returns a function that heals it. */
  inject(id: NodeId, fault: Fault): () => void {
    const { member, processor, disk } = this.#machine(id)
    const repeat = (cycle: Omit<Cycle, 'firstAfterMs'>): (() => void) =>
      processor.repeat({ ...cycle, firstAfterMs: this.#chance.random() * (cycle.forMs + cycle.betweenMs) })
    const onPaths = (direction: Direction, change: Partial<Path>, undo: Partial<Path>): (() => void) => {
      const paths = (('peers' in fault ? fault.peers : null) ?? this.ids).flatMap((peer) => [
        ...(direction === 'in' ? [] : [this.#network.path(id, peer)]),
        ...(direction === 'out' ? [] : [this.#network.path(peer, id)]),
      ])
      for (const path of paths) Object.assign(path, change)
      return () => paths.forEach((path) => Object.assign(path, undo))
    }
    switch (fault.kind) {
      case 'crash':
        void this.time.during(member.kill())
        return () => member.start()
      case 'disk':
        disk.writeMs = fault.writeMs
        return () => void (disk.writeMs = 0)
      case 'pauses':
        return repeat({ state: 'stopped', forMs: fault.stoppedMs, betweenMs: fault.runningMs })
      case 'work':
        return repeat({ state: 'working', forMs: fault.workingMs, betweenMs: fault.idleMs })
      case 'latency':
        return onPaths('both', { delayMs: fault.roundTripMs / 2 }, { delayMs: 0 })
      case 'bandwidth':
        return onPaths('both', { bytesPerSecond: fault.bytesPerSecond }, { bytesPerSecond: Infinity })
      case 'cut':
        return onPaths(fault.direction, { isCut: true }, { isCut: false })
      case 'firewall':
        return onPaths(fault.direction, { blocksDials: true }, { blocksDials: false })
      default:
        return unreachable(fault)
    }
  }

  /** Creates a client that knows all nodes. It reaches them without delay, unless they are paused. */
  client(options: Partial<ClientOptions> = {}): LockClient {
    const machine = new ClientMachine({
      time: this.time,
      chance: this.#chance,
      wallClock: () => this.time.now(),
      hasKeyFile: false,
      latencyMs: 0,
      transport: { exchange: (request) => this.#exchange(request), close: () => {} },
      isCutOff: (_, endpoint) => {
        const processor = this.#machineAt(endpoint)?.processor
        return processor?.process.isRunning === false && !processor.isSpending
      },
      ended: () => {},
    })
    const endpoints = this.ids.map((id) => this.#machine(id).member.httpUrl)
    const client = new LockClient({ endpoints, onTrouble: () => {}, ...options }, machine.environment)
    this.#clients.set(client, machine)
    return client
  }

  crashClient(client: LockClient): void {
    this.#clients.get(client)?.end()
  }

  /** Sends one request to one node, without retries. By default, it is a POST if it has a body. */
  http(id: NodeId, path: string, body?: object, method?: 'DELETE'): Promise<ExchangeResponse> {
    const endpoint = this.#machine(id).member.httpUrl
    return this.#exchange({ endpoint, path, body, method: method ?? (body === undefined ? 'GET' : 'POST') })
  }

  /** Like `http`, with another access key than that of the cluster's options. */
  httpWithKey(accessKey: string | undefined, id: NodeId, path: string, body?: object): Promise<ExchangeResponse> {
    const endpoint = this.#machine(id).member.httpUrl
    return this.#exchange({ endpoint, path, body, method: body === undefined ? 'GET' : 'POST' }, accessKey)
  }

  /** Opens a connection to the client port of a node. */
  connect(id: NodeId): Duplex {
    const [near, far] = PipeEnd.pair(() => this.time.noteActivity())
    this.#machine(id).member.connect(far)
    return near
  }

  processorOf(id: NodeId): Processor {
    return this.#machine(id).processor
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.setTimer(ms, () => (this.time.noteActivity(), resolve())))
  }

  /** Lets time pass until `work` has settled. */
  async finish<Result>(work: Promise<Result>): Promise<Result> {
    const state = { isSettled: false }
    void Promise.allSettled([work]).then(() => (state.isSettled = true))
    for (const end = this.time.now() + 300_000; !state.isSettled; await this.time.advance(100))
      assert(this.time.now() < end, 'the work ends within five minutes')
    return work
  }

  async stop(): Promise<void> {
    for (const machine of this.#clients.values()) machine.end()
    for (const { member } of this.#machines.values()) await member.remove()
    this.time.end()
  }

  async #addMachine(id: NodeId, options: ClusterOptions): Promise<void> {
    const { maxVersion, preferredLeaders, backgroundShare = 0 } = options
    const resumed = (): void => this.#clients.forEach((machine) => machine.flush())
    const processor = new Processor({ name: id, time: this.time, backgroundShare, resumed })
    const { process } = processor
    const servers = options.serversOf?.(processor) ?? options.servers
    const disk = { writeMs: 0 }
    const report = ({ message }: Report): void => {
      const term = this.replicaOf(id)?.core.raft.currentTerm ?? 0
      this.log.push({ node: id, at: this.time.now(), term, message })
    }
    const member = await (options.Member ?? Member).create({
      servesRedis: true,
      // A shared server outlives the clock of its first cluster.
      ...(servers === undefined ? { loop: processor.loop } : { servers }),
      ...{ id, maxVersion, preferredLeaders, members: this.ids, raft: defaultRaftOptions },
      ...{ time: process, chance: this.#chance },
      network: {
        // The testing kit's hosts have no meters or log, and a member shows each new host only to its network.
        wireOf: (host) => this.#network.wireOf(Object.assign(host, processor.meters, { report })),
        processEnded: (host) => this.#network.processEnded(host),
      },
      delayWrite: (complete) => (disk.writeMs === 0 ? complete() : void this.time.setTimer(disk.writeMs, complete)),
    })
    this.#machines.set(id, { member, process, processor, disk })
  }

  async #exchange(request: Omit<ExchangeRequest, 'timeoutMs'>, accessKey = this.#accessKey): Promise<ExchangeResponse> {
    const machine = this.#machineAt(request.endpoint)
    // The request is read after the callbacks that are already due.
    if (machine?.processor.isSpending === true) await new Promise<void>((resolve) => machine.process.soon(resolve))
    const memberAt = (endpoint: string): Member | null => this.#machineAt(endpoint)?.member ?? null
    const credentials = { key: () => accessKey ?? null }
    return exchangeInProcess({ memberAt, credentials, noteActivity: () => this.time.noteActivity() }, request)
  }

  #machineAt(endpoint: string): Machine | undefined {
    return [...this.#machines.values()].find(({ member }) => member.httpUrl === endpoint)
  }

  #machine(id: NodeId): Machine {
    const machine = this.#machines.get(id)
    precondition(machine !== undefined, () => `${id} is a member`)
    return machine
  }
}
