// Generates a history while it plays it. The scheduler decides when each message arrives and each write completes, and records
// every step, so that the history can be replayed and shrunk without any randomness.
import type { Flight } from '../../../support/raft/network.ts'
import { memberOf } from '../../../support/raft/world.ts'
import type { Member, World, WorldEvent } from '../../../support/raft/world.ts'
import type { Random } from '../../../support/random.ts'
import type { CoreScenario, DelayKind } from './scenario.ts'
import { playStep } from './steps.ts'
import type { Step, StepKind } from './steps.ts'

interface StepFields {
  readonly peer?: Member
  readonly message?: string
  readonly amount?: number
}

export class Scheduler {
  readonly steps: Step[] = []
  readonly world: World
  readonly random: Random
  readonly #scenario: CoreScenario
  #slot = 0
  /** The work that is due in each slot. */
  readonly #agenda: (() => void)[][]
  /** For each sender and receiver, the slot before which nothing arrives. */
  readonly #linkFreeAt: number[] = []
  readonly #diskFreeAt = new Map<Member, number>()
  /** The members that have received an input in this slot. */
  readonly #busy = new Set<Member>()

  constructor(world: World, scenario: CoreScenario, random: Random) {
    this.world = world
    this.random = random
    this.#scenario = scenario
    this.#agenda = Array.from({ length: scenario.slots }, () => [])
  }

  /** Runs all slots, and calls `act` in each. */
  run(act: () => void): void {
    for (const [slot, due] of this.#agenda.entries()) {
      this.#slot = slot
      act()
      for (const work of due) work()
      this.#endTurns()
    }
  }

  play(kind: StepKind, member: Member, { peer = member, message = '', amount = 0 }: StepFields = {}): void {
    const step = { kind, member: member.id, peer: peer.id, message, amount }
    this.steps.push(step)
    playStep(this.world, this.#scenario, step)
  }

  /** Draws a slot that may be several terms away. */
  drawLateSlot(): number {
    return this.#slot + this.random.whole(1, this.#scenario.delaySlotsMax)
  }

  /** Work after the last slot never runs. */
  at(slot: number, work: () => void): void {
    this.#agenda[slot]?.push(work)
  }

  /** Schedules work for the next slot, unless the scenario delays it. */
  soon(kind: DelayKind, work: () => void): void {
    this.at(this.#drawSlot(kind), work)
  }

  /** Delays all further messages from one member to another until `slot`. */
  holdLink(from: Member, to: Member, slot: number): void {
    const link = this.#linkOf(from, to)
    this.#linkFreeAt[link] = Math.max(this.#linkFreeAt[link] ?? 0, slot)
  }

  /** Delays all further writes of a member until `slot`. */
  holdDisk(member: Member, slot: number): void {
    this.#diskFreeAt.set(member, Math.max(this.#diskFreeAt.get(member) ?? 0, slot))
  }

  /** Ends the delay of a disk, whose new process does not wait for the writes of the last. */
  freeDisk(member: Member): void {
    this.#diskFreeAt.delete(member)
  }

  /** Schedules the completion of everything that the members start. */
  observe(event: WorldEvent): void {
    if (event.kind === 'given' && event.happening.kind !== 'tick') this.#busy.add(event.member)
    if (event.kind === 'sent' && !event.isLost) this.#scheduleNewestMessage()
    if (event.kind !== 'effect') return
    const { member, effect } = event
    if (effect.kind === 'persist' || effect.kind === 'installSnapshot') this.#scheduleWrite(member)
    else if (effect.kind === 'loadEntries' || effect.kind === 'storeVoterSince')
      this.soon('load', () => this.play('load', member))
    else if (effect.kind === 'sendSnapshot')
      this.soon('snapshot', () => this.play('arrive', member, { peer: memberOf(this.world, effect.to) }))
  }

  /** Only a leader needs the tick at the end of a turn. The timers of other members fire through actions. */
  #endTurns(): void {
    for (const member of this.#busy) {
      const isLeader = member.state.role.kind === 'leader'
      if (isLeader && this.random.chance(this.#scenario.batchChance)) continue
      this.#busy.delete(member)
      if (isLeader) this.play('tick', member)
    }
  }

  #scheduleNewestMessage(): void {
    const { isOrdered, lossChance, repeatChance, delaySlotsMax } = this.#scenario
    const flight = this.world.network.flights.at(-1)
    if (flight === undefined) return
    if (this.random.chance(lossChance)) return this.at(this.#slot + 1, () => this.#playMessage('drop', flight))
    const link = this.#linkOf(memberOf(this.world, flight.from), memberOf(this.world, flight.to))
    let slot = Math.max(this.#linkFreeAt[link] ?? 0, this.#drawSlot(flight.message.kind))
    if (isOrdered) this.#linkFreeAt[link] = slot
    if (this.random.chance(repeatChance)) {
      this.at(slot, () => this.#playMessage('repeat', flight))
      slot += this.random.whole(1, delaySlotsMax)
    }
    this.at(slot, () => this.#playMessage('deliver', flight))
  }

  /** Does nothing if the message was lost meanwhile. */
  #playMessage(kind: 'deliver' | 'repeat' | 'drop', flight: Flight): void {
    const { world } = this
    const { from, to } = flight
    const message = flight.message.kind
    let amount = 0
    for (const other of world.network.flights) {
      if (other === flight)
        return this.play(kind, memberOf(world, from), { peer: memberOf(world, to), message, amount })
      if (other.from === from && other.to === to && other.message.kind === message) amount++
    }
  }

  #scheduleWrite(member: Member): void {
    const { state, disk } = member
    this.holdDisk(member, this.#drawSlot('write'))
    this.at(this.#diskFreeAt.get(member) ?? 0, () => {
      if (member.state !== state || disk.queue.length === 0) return
      // The shell merges the writes that have queued up.
      const amount = this.random.chance(this.#scenario.batchChance) ? this.random.whole(1, disk.queue.length) : 1
      this.play('write', member, { amount })
    })
  }

  #drawSlot(kind: DelayKind): number {
    return this.random.chance(this.#scenario.delayChances.get(kind) ?? 0) ? this.drawLateSlot() : this.#slot + 1
  }

  #linkOf(from: Member, to: Member): number {
    const { members } = this.world
    return members.indexOf(from) * members.length + members.indexOf(to)
  }
}
