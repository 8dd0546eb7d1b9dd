// Three real nodes on virtual time, each with its service and the real code of the Redis port. They can be paused,
// crashed and partitioned, and the links between them can be held back in one direction.
import { asLockName, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { readKey } from '../../../../src/lockfsm/views/keys.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import type { Clock } from '../../../../src/redis/clock.ts'
import { Sandbox } from '../../../../src/redis/scripts/sandbox.ts'
import { RedisServer } from '../../../../src/redis/server.ts'
import { Service } from '../../../../src/service/service.ts'
import { createLog } from '../../../../src/telemetry/log.ts'
import { Member } from '../../../../src/testing/member.ts'
import { MemberProcess } from '../../../../src/testing/member-process.ts'
import { MemoryNetwork } from '../../../../src/testing/memory-network.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import { VirtualTime } from '../../../../src/testing/virtual-time.ts'
import { VirtualProcess } from '../calls/simulated-process.ts'
import { ReplyEvidence } from './evidence.ts'
import { Wire } from './wire.ts'
import type { Endpoint } from './wire.ts'
import { precondition } from '../../../support/harness-error.ts'

/** It is shared because it takes long to load. */
const sandbox = new Sandbox()
const log = createLog(asNodeId('any'), 'silent')
const members = ['n1', 'n2', 'n3'].map((name) => asNodeId(name))

export class RedisNode implements Endpoint {
  readonly member: Member
  readonly party: VirtualProcess
  readonly wires = new Set<Wire>()
  accept: Endpoint['accept'] = null
  isReachable = true
  #process: MemberProcess | null = null
  #server: RedisServer | null = null

  constructor(member: Member, party: VirtualProcess) {
    this.member = member
    this.party = party
  }

  start(): void {
    const { member, party } = this
    member.start()
    precondition(member.node !== null, 'the member runs')
    const process = (this.#process = new MemberProcess({ id: member.id, time: party, chance: createSeededRandom(0) }))
    const clock: Clock = {
      now: () => party.now(),
      setTimer: (delayMs, fire) => process.setTimer(delayMs, fire),
      // Streams deliver some events with `process.nextTick`, which runs before the next virtual millisecond.
      defer: (run) => void process.setTimer(1, run),
    }
    const server = new RedisServer(new Service(member.node, { log }), { clock })
    this.#server = server
    this.accept = server.acceptLocks(sandbox)
  }

  /** Drains the Redis port, and then ends the process. */
  stop(): void {
    this.#server?.drain(() => this.crash())
  }

  crash(): void {
    this.accept = null
    this.#process?.end()
    void this.member.kill()
    for (const wire of this.wires) wire.reset()
    this.party.resume()
  }
}

export class RedisCluster {
  readonly time = new VirtualTime()
  readonly nodes: RedisNode[] = []
  readonly evidence = new ReplyEvidence(members)
  /** The delay of each frame between nodes. Lowering it would reorder frames. */
  latencyMs = 0
  /** The directions of peer links that deliver nothing for now. */
  readonly #held = new Set<(from: NodeId, to: NodeId) => boolean>()
  readonly #network = new MemoryNetwork({ isCut: (from, to) => [...this.#held].some((holds) => holds(from, to)) })

  static async start(seed: number): Promise<RedisCluster> {
    const cluster = new RedisCluster()
    const { time, nodes } = cluster
    const network = {
      wireOf: (process: MemberProcess) =>
        cluster.evidence.observe(cluster.#network.wireOf(process), process, cluster.#transmit),
      processEnded: (process: MemberProcess) => cluster.#network.processEnded(process),
    }
    const shared = { members, raft: defaultRaftOptions, chance: createSeededRandom(seed) }
    for (const id of members) {
      const party = new VirtualProcess(id, time)
      nodes.push(new RedisNode(await Member.create({ ...shared, id, time: party, network, servesRedis: true }), party))
    }
    for (const node of nodes) node.start()
    await time.until(() => nodes.every(({ member }) => member.isReady), 'every node is ready')
    // The first leader upgrades the cluster to its newest version.
    await time.advance(300)
    return cluster
  }

  /** The leader of the highest term, as Sentinel would name it. */
  get leader(): RedisNode | null {
    const leaders = this.nodes.filter(({ member }) => member.leaderTerm !== null)
    return leaders.toSorted((a, b) => (b.member.leaderTerm ?? 0) - (a.member.leaderTerm ?? 0))[0] ?? null
  }

  /** Reads a key from the most advanced lock table. */
  read(key: string): { readonly index: number; readonly value: string | null } {
    const replicas = this.nodes.flatMap(({ member }) => member.node?.replica ?? [])
    const [replica] = replicas.toSorted((a, b) => b.appliedIndex - a.appliedIndex)
    if (replica === undefined) return { index: 0, value: null }
    return { index: replica.appliedIndex, value: readKey(replica.table, asLockName(key)).key?.value ?? null }
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.setTimer(ms, () => resolve(this.time.noteActivity())))
  }

  connect(node: RedisNode): Wire {
    const all = this.nodes.map(({ member }) => member)
    return new Wire(this.time, node, (command) => this.evidence.begin(node.member, command, all))
  }

  /** Holds back the frames from one node to another, where null is every node. Returns a function that delivers them. */
  hold(from: RedisNode | null, to: RedisNode | null): () => void {
    const holds = (a: NodeId, b: NodeId): boolean => a === (from?.member.id ?? a) && b === (to?.member.id ?? b)
    this.#held.add(holds)
    return () => {
      this.#held.delete(holds)
      this.#network.flush()
    }
  }

  /**
   * Cuts a node off from its peers and clients. Returns a function that heals the partition. TCP backs off, so each
   * connection then takes `retransmitMs` longer to deliver what it holds.
   */
  isolate(node: RedisNode): (retransmitMs: () => number) => void {
    const releases = [this.hold(node, null), this.hold(null, node)]
    node.isReachable = false
    return (retransmitMs) => {
      for (const release of releases) release()
      node.isReachable = true
      for (const wire of node.wires) wire.retransmitIn(retransmitMs())
    }
  }

  async remove(): Promise<void> {
    for (const { member } of this.nodes) await member.remove()
    this.time.end()
  }

  readonly #transmit = (send: () => void): void => {
    if (this.latencyMs === 0) send()
    else this.time.setTimer(this.latencyMs, send)
  }
}

/** The node still responds to heartbeats, but stores no entry. Returns a function that lets it continue. */
export function stallDisk({ member }: RedisNode, isStalled = () => true): () => void {
  const disk = member.node?.replica?.core.disk
  precondition(disk !== undefined, 'the node runs')
  const startWrite = disk.start.bind(disk)
  disk.start = () => (isStalled() ? undefined : startWrite())
  return () => void Reflect.deleteProperty(disk, 'start')
}
