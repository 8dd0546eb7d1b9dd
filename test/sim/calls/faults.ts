// Injects faults into the multiplexed-connection simulation. Connections break or stall; nodes crash, pause, are
// partitioned or transfer leadership; client processes pause or die.
import type { Random } from '../engine/random.ts'
import type { Trace } from '../engine/trace.ts'
import type { CallsEvents } from './rare-events.ts'
import type { Cluster } from './cluster.ts'
import type { VirtualProcess } from './simulated-process.ts'
import type { Host, ClientNetwork } from './network.ts'

export const callsFaultKinds = [
  'break',
  'breakAll',
  'stall',
  'crash',
  'pause',
  'partition',
  'handOver',
  'stopClient',
  'killClient',
] as const

export type CallsFault = (typeof callsFaultKinds)[number]

export interface FaultDeps {
  readonly random: Random
  readonly kinds: readonly CallsFault[]
  readonly pauseMs: number
  readonly lastsMs: number
  readonly cluster: Cluster
  readonly network: ClientNetwork
  readonly events: CallsEvents
  readonly trace: Trace
  /** A clock that no fault can pause. */
  readonly time: VirtualProcess
  clients(): readonly VirtualProcess[]
  killClient(client: VirtualProcess): void
}

export class CallsFaults {
  readonly #deps: FaultDeps
  #isStopped = false

  constructor(deps: FaultDeps) {
    this.#deps = deps
  }

  start(): void {
    this.#next()
  }

  stop(): void {
    this.#isStopped = true
  }

  #next(): void {
    const { random, time, pauseMs } = this.#deps
    time.setTimer(random.exponential(pauseMs), () => {
      if (this.#isStopped) return
      this.#inject()
      this.#next()
    })
  }

  #inject(): void {
    const { random, kinds, cluster, network, events, trace } = this.#deps
    const host = random.chance(0.5) ? (cluster.leader ?? random.pick(cluster.hosts)) : random.pick(cluster.hosts)
    const kind = random.pick(kinds)
    trace.note(`fault: ${kind}, ${host.member.id}`)
    switch (kind) {
      case 'break':
        return this.#pickConnection()?.break()
      case 'breakAll':
        for (const connection of network.all) connection.break()
        return
      case 'stall':
        return this.#pickConnection()?.stall(this.#drawDurationMs())
      case 'crash':
        return this.#crash(host)
      case 'pause':
        events.count('pauses')
        return this.#pause(host.party)
      case 'partition':
        return this.#cut(host)
      case 'handOver':
        host.member.node?.replica?.transfer({ to: null, done: () => {} })
        return
      case 'stopClient':
        return this.#pause(random.pick(this.#deps.clients()))
      case 'killClient':
        return this.#deps.killClient(random.pick(this.#deps.clients()))
    }
  }

  #pickConnection(): ClientNetwork['all'][number] | null {
    const all = this.#deps.network.all
    const shared = all.filter(({ isMultiplexed: isShared }) => isShared)
    const some = shared.length > 0 ? shared : all
    return some.length === 0 ? null : this.#deps.random.pick(some)
  }

  #crash(host: Host): void {
    const { cluster, events } = this.#deps
    if (!host.member.isUp) return
    events.count('crashes')
    const killed = cluster.crash(host)
    this.#after(() => {
      void killed.then(() => {
        if (!host.member.isUp) host.member.start()
      })
    })
  }

  #pause(party: VirtualProcess): void {
    const { network } = this.#deps
    party.pause()
    this.#after(() => {
      party.resume()
      network.flush()
    })
  }

  /** Partitions a node, together with some clients, from the other nodes and clients. */
  #cut(host: Host): void {
    const { random, cluster, network, events } = this.#deps
    events.count('partitions')
    const heal = cluster.cut([host, ...this.#deps.clients().filter(() => random.chance(0.4))])
    this.#after(() => {
      heal()
      network.flush()
    })
  }

  #after(run: () => void): void {
    const { time } = this.#deps
    time.setTimer(this.#drawDurationMs(), run)
  }

  #drawDurationMs(): number {
    return this.#deps.random.exponential(this.#deps.lastsMs)
  }
}
