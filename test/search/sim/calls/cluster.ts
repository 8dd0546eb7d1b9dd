// The cluster of the multiplexed-connection simulation: real nodes with HTTP servers, as holdfast/testing runs them.
// Here they can also be paused, and partitioned from clients.
import { asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import type { RandomSource } from '../../../../src/testing/random.ts'
import { Member } from '../../../../src/testing/member.ts'
import type { HttpServers } from '../../../../src/testing/member.ts'
import { MemoryNetwork, Partitions } from '../../../../src/testing/memory-network.ts'
import type { Time } from '../../../../src/testing/time.ts'
import { VirtualProcess } from './simulated-process.ts'
import type { Host } from './network.ts'

const raft = { ...defaultRaftOptions, heartbeatMs: 150, electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 2000 }

export interface ClusterDeps {
  readonly nodes: number
  readonly time: Time
  readonly chance: RandomSource
  readonly servers: HttpServers
}

export class Cluster {
  readonly hosts: readonly Host[]
  readonly #time: Time
  readonly #network: MemoryNetwork
  readonly #partitions: Partitions<NodeId | VirtualProcess>

  private constructor(deps: {
    readonly hosts: readonly Host[]
    readonly time: Time
    readonly network: MemoryNetwork
    readonly partitions: Partitions<NodeId | VirtualProcess>
  }) {
    this.hosts = deps.hosts
    this.#time = deps.time
    this.#network = deps.network
    this.#partitions = deps.partitions
  }

  static async bootstrap({ nodes, time, chance, servers }: ClusterDeps): Promise<Cluster> {
    const partitions = new Partitions<NodeId | VirtualProcess>()
    const network = new MemoryNetwork({ isCut: (a, b) => partitions.isCut(a, b) })
    const members = Array.from({ length: nodes }, (_, position) => asNodeId(`n${position + 1}`))
    const hosts: Host[] = []
    for (const id of members) {
      const party = new VirtualProcess(id, time)
      hosts.push({ party, member: await Member.create({ id, members, raft, time: party, chance, network, servers }) })
    }
    for (const { member } of hosts) member.start()
    const cluster = new Cluster({ hosts, time, network, partitions })
    await cluster.ready()
    // Building a server takes event loop turns but no virtual time, and only the first simulations build servers.
    for (const { member } of hosts) await member.open()
    return cluster
  }

  get endpoints(): readonly string[] {
    return this.hosts.map(({ member }) => member.httpUrl)
  }

  get leader(): Host | null {
    let leader: Host | null = null
    for (const host of this.hosts) {
      const term = host.member.leaderTerm
      if (term !== null && term > (leader?.member.leaderTerm ?? -1)) leader = host
    }
    return leader
  }

  at(endpoint: string): Host | null {
    return this.hosts.find(({ member }) => member.httpUrl === endpoint) ?? null
  }

  isCut(client: VirtualProcess, { member }: Host): boolean {
    return this.#partitions.isCut(client, member.id)
  }

  /** Partitions `side` from all other processes. Returns a function that heals the partition. */
  cut(side: readonly (Host | VirtualProcess)[]): () => void {
    const heal = this.#partitions.cut(side.map((one) => (one instanceof VirtualProcess ? one : one.member.id)))
    return () => {
      heal()
      this.#network.flush()
    }
  }

  async crash({ member, party }: Host): Promise<void> {
    await member.kill()
    // If the killed process was paused, end the pause so that its held callbacks do not wait for the next process.
    party.resume()
  }

  /** Undoes every fault. Resolves when all nodes are ready. */
  async heal(): Promise<void> {
    this.#partitions.healAll()
    for (const { member, party } of this.hosts) {
      party.resume()
      if (!member.isUp) member.start()
    }
    this.#network.flush()
    await this.ready()
  }

  ready(): Promise<void> {
    return this.#time.until(() => this.hosts.every(({ member }) => member.isReady), 'every node is ready')
  }

  async remove(): Promise<void> {
    for (const { member } of this.hosts) await member.remove()
  }
}
