// Injects faults into the multiplexed-connection simulation. Connections break or stall; nodes crash, pause, are
// partitioned or transfer leadership; client processes pause or die.
import type { Random } from '../engine/random.ts'
import type { Trace } from '../engine/trace.ts'
import type { CallsEvents } from './events.ts'
import type { Cluster } from './cluster.ts'
import type { Party } from './party.ts'
import type { Host, Wires } from './wires.ts'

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

export interface FaultParts {
  readonly random: Random
  readonly kinds: readonly CallsFault[]
  readonly pauseMs: number
  readonly lastsMs: number
  readonly cluster: Cluster
  readonly wires: Wires
  readonly events: CallsEvents
  readonly trace: Trace
  /** A clock that no fault can pause. */
  readonly time: Party
  clients(): readonly Party[]
  killClient(client: Party): void
}

export class CallsFaults {
  readonly #parts: FaultParts
  #isOver = false

  constructor(parts: FaultParts) {
    this.#parts = parts
  }

  start(): void {
    this.#next()
  }

  stop(): void {
    this.#isOver = true
  }

  #next(): void {
    const { random, time, pauseMs } = this.#parts
    time.setTimer(random.exponential(pauseMs), () => {
      if (this.#isOver) return
      this.#happen()
      this.#next()
    })
  }

  #happen(): void {
    const { random, kinds, cluster, wires, events, trace } = this.#parts
    const host = random.chance(0.5) ? (cluster.leader ?? random.pick(cluster.hosts)) : random.pick(cluster.hosts)
    const kind = random.pick(kinds)
    trace.note(`fault: ${kind}, ${host.member.id}`)
    switch (kind) {
      case 'break':
        return this.#wire()?.break()
      case 'breakAll':
        for (const wire of wires.all) wire.break()
        return
      case 'stall':
        return this.#wire()?.stall(this.#lastsMs())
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
        return this.#pause(random.pick(this.#parts.clients()))
      case 'killClient':
        return this.#parts.killClient(random.pick(this.#parts.clients()))
    }
  }

  #wire(): Wires['all'][number] | null {
    const all = this.#parts.wires.all
    const shared = all.filter(({ isShared }) => isShared)
    const some = shared.length > 0 ? shared : all
    return some.length === 0 ? null : this.#parts.random.pick(some)
  }

  #crash(host: Host): void {
    const { cluster, events } = this.#parts
    if (!host.member.isUp) return
    events.count('crashes')
    const killed = cluster.crash(host)
    this.#after(() => {
      void killed.then(() => {
        if (!host.member.isUp) host.member.start()
      })
    })
  }

  #pause(party: Party): void {
    const { wires } = this.#parts
    party.pause()
    this.#after(() => {
      party.resume()
      wires.flush()
    })
  }

  /** Partitions a node, together with some clients, from the other nodes and clients. */
  #cut(host: Host): void {
    const { random, cluster, wires, events } = this.#parts
    events.count('partitions')
    const heal = cluster.cut([host, ...this.#parts.clients().filter(() => random.chance(0.4))])
    this.#after(() => {
      heal()
      wires.flush()
    })
  }

  #after(run: () => void): void {
    const { time } = this.#parts
    time.setTimer(this.#lastsMs(), run)
  }

  #lastsMs(): number {
    return this.#parts.random.exponential(this.#parts.lastsMs)
  }
}
