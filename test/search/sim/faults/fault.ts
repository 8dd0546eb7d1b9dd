// Injects one fault. Its target machines, details and duration are drawn from the fault's own random stream.
import { unreachable } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { DiskFaults } from './disk-faults.ts'
import type { Machine } from '../machines/machine.ts'
import type { Random } from '../../../support/random.ts'
import type { FaultKind } from '../scenario/fault-kinds.ts'
import type { World } from '../world/world.ts'

type Direction = readonly [from: NodeId, to: NodeId]

/**
 * A pending fault that hits the next machines to reach a critical moment, such as an election or a snapshot install.
 */
export interface FaultTrigger {
  readonly random: Random
  /** How many more machines the fault will hit. */
  left: number
}

export interface FaultTriggers {
  leaders: FaultTrigger
  installs: FaultTrigger
  snapshotReceivers: FaultTrigger
}

export class Fault {
  readonly #world: World
  readonly #random: Random

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
  }

  /** A leader is most vulnerable between its election and the first commit of its term (§5.4.2, Figure 8). */
  hitLeader(machine: Machine): void {
    const { timeline, machines } = this.#world
    const isCrash = this.#random.chance(0.5)
    timeline.after(this.#random.exponential(this.#random.pick([2, 20, 200])), () => {
      if (isCrash) return machine.crash(this.#random.chance(0.5))
      // Sometimes the leader can still reach one other member, so that only a minority has its new entries.
      const keeps = this.#random.pick(machines)
      const cutOff = machines.filter((other) => other !== machine && (other !== keeps || this.#random.chance(0.3)))
      this.#cut(cutOff.flatMap((other) => both(machine, other)))
    })
  }

  /** Crashes a machine at a random point between the steps of a snapshot install. */
  hitInstall(machine: Machine): void {
    const { timeline, scenario } = this.#world
    const [, writeMs] = scenario.writeMs
    const isPowerLoss = this.#random.chance(0.5)
    timeline.after(this.#random.between(0, this.#random.pick([1, 2, 5]) * writeMs), () => machine.crash(isPowerLoss))
  }

  /** Transfers leadership to a member that has only just received a snapshot. */
  hitSnapshotReceiver(machine: Machine): void {
    const { timeline, scenario, network, leader } = this.#world
    const [, writeMs] = scenario.writeMs
    // After the reset, the leader may learn that the member has all entries before it learns that the snapshot arrived.
    if (leader !== null && this.#random.chance(0.5)) network.reset(machine.id, leader.id)
    timeline.after(this.#random.between(0, 2 * writeMs), () => this.#transferTo(machine))
  }

  inject(kind: FaultKind, triggers: FaultTriggers): void {
    const { machines } = this.#world
    const victim = this.#random.pick(machines)
    switch (kind) {
      case 'crash':
      case 'crashBetweenEffects':
      case 'crashAll':
      case 'powerLoss':
      case 'stop':
      case 'pause':
      case 'pauseLeader':
      case 'suspendLeader':
      case 'pauseAll':
      case 'transfer':
      case 'handOver':
      case 'clockJump':
      case 'away':
      case 'hitInstalls':
        return this.#disturbProcess(kind, victim, triggers)
      case 'holdAcrossTerms':
        return this.#holdAcrossTerms(victim)
      case 'restartInFlight':
        return this.#restartInFlight(victim)
      case 'lag':
        return this.#lag(victim)
      case 'shortage':
        return injectShortage(this.#world, this.#random, this.#durationMs())
      case 'changeMembers':
        return this.#world.memberChanges.change(this.#leaderOr(victim), this.#random)
      case 'slowDisk':
      case 'slowDisks':
      case 'slowedDisk':
      case 'writeError':
      case 'fullDisk':
      case 'wipe':
      case 'loseDisk':
      case 'rotLog':
      case 'rotState':
      case 'loseTail':
      case 'revert':
        return new DiskFaults(this.#world, this.#random, () => this.#durationMs()).inject(kind, victim)
      case 'isolate':
      case 'isolateLeader':
      case 'isolateOneWay':
      case 'split':
      case 'cutLink':
      case 'cutLeaderFromOne':
      case 'holdLink':
      case 'leaderWithOne':
      case 'hitNewLeaders':
      case 'slowLink':
      case 'reset':
      case 'breakOff':
        return this.#disturbNetwork(kind, victim, triggers)
      default:
        return unreachable(kind)
    }
  }

  #disturbProcess(kind: FaultKind, victim: Machine, triggers: FaultTriggers): void {
    const { machines, leader } = this.#world
    const random = this.#random
    switch (kind) {
      case 'crash':
        return this.#leaderOr(victim).crash(false)
      case 'powerLoss':
        return this.#leaderOr(victim).crash(true)
      case 'crashBetweenEffects':
        if (victim.process !== null) victim.process.crashCountdown = random.whole(0, 300)
        return
      case 'crashAll':
        for (const machine of machines) machine.crash(random.chance(0.5))
        return
      case 'stop':
        return this.#leaderOr(victim).stop()
      case 'pause':
        return this.#pause([victim])
      case 'pauseLeader':
        return this.#pause(leader === null ? [] : [leader])
      case 'suspendLeader':
        return this.#suspend(leader)
      case 'pauseAll':
        return this.#pause(machines)
      case 'transfer':
        return requestTransfer(victim, random.chance(0.5) ? random.pick(machines) : null)
      case 'handOver':
        triggers.snapshotReceivers = { random, left: random.whole(2, 6) }
        return this.#transferAfterReconnect(victim)
      case 'hitInstalls':
        triggers.installs = { random, left: random.whole(2, 6) }
        return this.#keepDown(victim)
      case 'away':
        return this.#keepDown(victim)
      default:
        victim.clock.offset += random.exponential(5000)
    }
  }

  #disturbNetwork(kind: FaultKind, victim: Machine, triggers: FaultTriggers): void {
    const { machines, leader, network } = this.#world
    const random = this.#random
    const others = machines.filter((machine) => machine !== victim)
    const other = random.pick(others)
    switch (kind) {
      case 'isolate':
        return this.#cut(others.flatMap((peer) => both(victim, peer)))
      case 'isolateLeader': {
        // Clients still reach the isolated leader. Their commands are never committed, and are truncated when it
        // rejoins.
        const followers = machines.filter((machine) => machine !== leader)
        return this.#cut(leader === null ? [] : followers.flatMap((follower) => both(leader, follower)))
      }
      case 'isolateOneWay':
        return this.#cut(others.map((peer) => (random.chance(0.5) ? [victim.id, peer.id] : [peer.id, victim.id])))
      case 'split': {
        const side = machines.filter(() => random.chance(0.5))
        const rest = machines.filter((machine) => !side.includes(machine))
        return this.#cut(side.flatMap((a) => rest.flatMap((b) => both(a, b))))
      }
      case 'cutLink':
        return this.#cut(random.chance(0.5) ? both(victim, other) : [[victim.id, other.id]])
      case 'cutLeaderFromOne':
        // The cut lasts until the node's attempts are removed from their requests, while its clients stay connected
        // (H12).
        if (leader === null || leader === victim) return
        return this.#cut(
          random.chance(0.7) ? both(leader, victim) : [[victim.id, leader.id]],
          random.between(10_000, 15_000),
        )
      case 'holdLink':
        // A request on this link arrives after a copy was granted elsewhere and released, and its tombstone expired
        // (H15).
        if (leader === null || leader === victim) return
        return this.#slow(victim, leader, { extraMs: random.between(60_000, 90_000), forMs: 120_000 })
      case 'leaderWithOne': {
        const cutOff = machines.filter((machine) => machine !== leader && machine !== victim)
        return this.#cut(leader === null ? [] : cutOff.flatMap((machine) => both(leader, machine)))
      }
      case 'hitNewLeaders':
        triggers.leaders = { random, left: random.whole(2, 6) }
        return this.#leaderOr(victim).crash(false)
      case 'slowLink':
        return this.#slow(random.chance(0.5) && leader !== null ? leader : other, victim, {
          extraMs: random.pick([300, 700, 2000, 8000, 25_000]),
          forMs: 2 * this.#durationMs(),
        })
      case 'reset':
        for (const peer of others) if (random.chance(0.6)) network.reset(victim.id, peer.id)
        return
      default:
        return network.breakOff(victim.id, other.id)
    }
  }

  /** Holds some links of the leader while leadership moves away and often back, so that their frames outlive their term. */
  #holdAcrossTerms(successor: Machine): void {
    const { timeline, leader, machines } = this.#world
    if (leader === null || leader === successor) return
    const random = this.#random
    const termMs = random.between(50, 400)
    for (const other of machines.filter((machine) => machine !== leader)) {
      // The transfers need the successor's links, so those are held less often.
      const isSuccessor = other === successor
      for (const direction of both(leader, other).filter(() => random.chance(isSuccessor ? 0.25 : 0.5))) {
        timeline.after(isSuccessor ? random.exponential(10) : 0, () => {
          if (timeline.now < this.#world.healedAt) this.#cut([direction], random.between(1, 4) * termMs)
        })
      }
    }
    timeline.after(random.pick([0, termMs / 2]), () => this.#transferTo(successor))
    if (random.chance(0.7)) timeline.after(termMs, () => this.#transferTo(leader))
  }

  /** Restarts a machine with calls in progress while the leader lacks a quorum, so that it responds to the next process. */
  #restartInFlight(victim: Machine): void {
    const { timeline, operator, leader, clients, machines } = this.#world
    const random = this.#random
    const crashesInMs = random.between(0, random.pick([20, 150]))
    if (leader !== null) {
      // The victim's own requests must still reach the leader, so its link is held in the other direction.
      const others = machines.filter((other) => other !== leader && other !== victim && random.chance(0.85))
      for (const other of others) this.#cut([[other.id, leader.id]], random.between(crashesInMs, 700))
      if (victim !== leader) this.#cut([[leader.id, victim.id]], crashesInMs)
    }
    for (const client of clients) timeline.after(random.between(0, 2 * crashesInMs), () => client.readAt(victim.id))
    timeline.after(crashesInMs, () => {
      if (timeline.now >= this.#world.healedAt || !victim.isUp) return
      victim.crash(false)
      operator.startIfAllowed(victim)
    })
  }

  /** A follower hears nothing while its own commands still reach the log, and then loses what it has missed. */
  #lag(victim: Machine): void {
    const { timeline, network, leader } = this.#world
    if (leader === null || leader === victim) return
    const forMs = this.#durationMs()
    timeline.after(forMs, () => timeline.now < this.#world.healedAt && network.reset(leader.id, victim.id))
    this.#cut([[leader.id, victim.id]], forMs + 50)
  }

  /** Transfers leadership to a member that has only just reconnected, before the leader knows which entries it has. */
  #transferAfterReconnect(victim: Machine): void {
    const { network, timeline, leader } = this.#world
    if (leader === null || leader === victim) return
    network.reset(leader.id, victim.id)
    const { delayMinMs, delayMeanMs } = network.faults
    timeline.after(this.#random.between(2, 12) * (delayMinMs + delayMeanMs), () => this.#transferTo(victim))
  }

  #transferTo(machine: Machine): void {
    const { leader } = this.#world
    if (leader !== null) requestTransfer(leader, machine)
  }

  /** Process faults hit the leader more often than pure chance would. */
  #leaderOr(victim: Machine): Machine {
    return this.#random.chance(0.4) ? (this.#world.leader ?? victim) : victim
  }

  #cut(directions: readonly Direction[], forMs = this.#durationMs()): void {
    const { network, timeline } = this.#world
    for (const [from, to] of directions) network.cut(from, to)
    timeline.after(forMs, () => {
      for (const [from, to] of directions) network.heal(from, to)
    })
  }

  /** Delays all frames from `from` to `to` by seconds, without losing any, so that `to` lags far behind. */
  #slow(from: Machine, to: Machine, { extraMs, forMs }: { extraMs: number; forMs: number }): void {
    const { network, timeline } = this.#world
    network.slow(from.id, to.id, extraMs)
    timeline.after(forMs, () => network.slow(from.id, to.id, 0))
  }

  #durationMs(): number {
    return Math.min(30_000, this.#random.exponential(this.#world.scenario.faultMs))
  }

  /** Stops a machine for so long that the others may have trimmed the entries that it needs. */
  #keepDown(machine: Machine): void {
    const { operator, timeline } = this.#world
    if (!machine.isUp) return
    operator.hold(machine)
    machine.crash(this.#random.chance(0.5))
    timeline.after(this.#random.between(0.8, 4.8) * (this.#world.scenario.restartMs ?? 2500), () =>
      operator.release(machine),
    )
  }

  #pause(machines: readonly Machine[]): void {
    const until = this.#world.timeline.now + this.#durationMs()
    for (const machine of machines) machine.process?.pauseUntil(until)
  }

  /**
   * Suspends the leader for about as long as the others need to elect a new one, and keeps it partitioned when it wakes
   * up, so that it does not learn of the election (B67). Its clock may have stopped meanwhile.
   */
  #suspend(leader: Machine | null): void {
    const { machines, timeline } = this.#world
    if (leader === null) return
    const forMs = this.#random.between(500, 1100)
    const others = machines.filter((machine) => machine !== leader)
    this.#cut(
      others.flatMap((other) => both(leader, other)),
      forMs + this.#durationMs(),
    )
    if (this.#random.chance(0.5)) leader.process?.suspendUntil(timeline.now + forMs)
    else leader.process?.pauseUntil(timeline.now + forMs)
  }
}

/** Requests a leadership transfer. If `to` is null, the leader chooses the target. */
function requestTransfer({ process, node }: Machine, to: Machine | null): void {
  process?.arrive(() => node?.replica?.operators.transfer({ to: to?.id ?? null, done: () => {} }))
}

function both(a: Machine, b: Machine): Direction[] {
  return [
    [a.id, b.id],
    [b.id, a.id],
  ]
}

/**
 * Makes a machine, most often the leader, run low on disk space or memory for a while, or limits its lock table to a
 * few records. That limit is close to the clients' usage, so members that count differently soon diverge.
 */
export function injectShortage({ leader, machines, timeline }: World, random: Random, durationMs: number): void {
  const victim = leader !== null && random.chance(0.5) ? leader : random.pick(machines)
  const of = random.pick(['disk', 'memory', 'table', 'table'])
  if (of === 'disk') victim.freeBytes = 0
  else if (of === 'memory') victim.memory = { ...victim.memory, freeBytes: 0 }
  else victim.memory = { ...victim.memory, tableBytes: random.whole(20_000, 80_000) }
  // A node checks its free space once per second.
  timeline.after(1000 + durationMs, () => victim.endShortage())
}
