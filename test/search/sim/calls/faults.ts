// Injects faults into the multiplexed-connection simulation. Connections break or stall; nodes crash, pause, are
// partitioned or transfer leadership; client processes pause or die. Further faults attack the leases of clients.
import type { Random } from '../../../support/random.ts'
import type { Trace } from '../engine/trace.ts'
import type { CallsEvents } from './rare-events.ts'
import type { ClientProcess } from './client-process.ts'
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

export const leaseFaultKinds = ['blockMain', 'blockRenewals', 'suspendClient', 'cutClient', 'swallowRenewals'] as const

export type CallsFault = (typeof callsFaultKinds)[number] | (typeof leaseFaultKinds)[number] | 'cutMain'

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
  readonly locks: readonly string[]
  clients(): readonly ClientProcess[]
  holdsLock(client: ClientProcess): boolean
  killClient(client: ClientProcess): void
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
        return this.#pause([host.party])
      case 'partition':
        events.count('partitions')
        return this.#cut([host, ...this.#deps.clients().flatMap(({ threads }) => (random.chance(0.4) ? threads : []))])
      case 'handOver':
        host.member.node?.replica?.operators.transfer({ to: null, done: () => {} })
        return
      case 'cutMain':
        // The renewal thread has its own connections, so leases outlive this outage.
        return this.#cut([random.pick(this.#deps.clients()).main])
      case 'stopClient':
      case 'killClient':
        return this.#injectAtClient(kind, random.pick(this.#deps.clients()))
      default:
        return this.#injectAtClient(kind, this.#pickHolder())
    }
  }

  #injectAtClient(kind: (typeof leaseFaultKinds)[number] | 'stopClient' | 'killClient', client: ClientProcess): void {
    const { random, locks, trace } = this.#deps
    trace.note(`fault: at ${client.main.name}`)
    switch (kind) {
      case 'killClient':
        return this.#deps.killClient(client)
      case 'stopClient':
        return this.#pause(client.threads)
      case 'blockMain':
        return this.#pause([client.main])
      case 'blockRenewals':
        return this.#pause([client.renewal])
      case 'suspendClient':
        client.suspend()
        return this.#pause(client.threads)
      case 'cutClient':
        return this.#cut(client.threads)
      case 'swallowRenewals':
        client.swallowedLock = random.pick(locks)
        return this.#after(() => (client.swallowedLock = null))
    }
  }

  #pickHolder(): ClientProcess {
    const clients = this.#deps.clients()
    const holders = clients.filter((client) => this.#deps.holdsLock(client))
    return this.#deps.random.pick(holders.length > 0 ? holders : clients)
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

  #pause(loops: readonly VirtualProcess[]): void {
    const { network } = this.#deps
    for (const loop of loops) loop.pause()
    this.#after(() => {
      for (const loop of loops) loop.resume()
      network.flush()
    })
  }

  /** Partitions `side` from the other nodes and clients. */
  #cut(side: readonly (Host | VirtualProcess)[]): void {
    const { cluster, network } = this.#deps
    const heal = cluster.cut(side)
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
