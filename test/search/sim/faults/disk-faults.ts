// Injects disk faults. Slow, full and failing disks keep their synced data. Disks that are lost, corrupted or lose
// their latest writes do not, and only a minority may be in that state at any time (data-loss.ts).
import { assert, unreachable } from '../../../../src/base/assert.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import type { FlippedBit } from '../../../../src/testing/memory-disk.ts'
import type { Machine } from '../machines/machine.ts'
import type { Random } from '../../../support/random.ts'
import type { FaultKind } from '../scenario/fault-kinds.ts'
import { sleep, start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { World } from '../world/world.ts'

export type DiskFault = Extract<
  FaultKind,
  | 'slowDisk'
  | 'slowDisks'
  | 'slowedDisk'
  | 'writeError'
  | 'fullDisk'
  | 'wipe'
  | 'loseDisk'
  | 'rotLog'
  | 'rotState'
  | 'loseTail'
  | 'revert'
>

/** Within this time the leader must detect that a member restarted with fewer entries than it had acknowledged. */
export const detectionMs = 5000

export class DiskFaults {
  readonly #world: World
  readonly #random: Random
  readonly #durationMs: () => number

  constructor(world: World, random: Random, durationMs: () => number) {
    this.#world = world
    this.#random = random
    this.#durationMs = durationMs
  }

  inject(kind: DiskFault, drawn: Machine): void {
    const { dataLosses, operator, timeline, machines } = this.#world
    const random = this.#random
    // An old disk can return only to a machine that loses a disk twice.
    const repeats = kind === 'loseDisk' && random.chance(0.6)
    const victim = (repeats ? machines.find((machine) => operator.hasFormerDisk(machine)) : undefined) ?? drawn
    const mayLoseData = dataLosses.mayLoseData(victim) && this.#world.memberChanges.isMember(victim)
    switch (kind) {
      case 'slowDisk':
        return this.#stall([victim])
      case 'slowDisks':
        return this.#stall(machines)
      case 'slowedDisk':
        victim.disk.slow(random.pick([5, 30, 100]))
        return timeline.after(this.#durationMs(), () => victim.disk.slow(1))
      case 'writeError':
        return victim.failWrite()
      case 'fullDisk':
        victim.fill()
        return timeline.after(this.#durationMs(), () => victim.free())
      case 'wipe':
        return this.#wipePermanently()
      case 'loseDisk':
        if (!mayLoseData) return
        dataLosses.add(victim, 'lost')
        return operator.exchangeDisk(victim)
      case 'rotLog':
      case 'rotState':
        if (mayLoseData) this.#corrupt(victim, kind)
        return
      case 'loseTail':
        if (mayLoseData) start(random.chance(0.3) ? this.#loseStateTail(victim) : this.#loseLogTail(victim))
        return
      case 'revert':
        if (mayLoseData) start(this.#loseLogTail(victim, revertToSnapshot))
        return
      default:
        return unreachable(kind)
    }
  }

  #stall(slow: readonly Machine[]): void {
    for (const { disk } of slow) disk.stall(this.#random.pick(['all', 'log', 'state', 'read']))
    this.#world.timeline.after(this.#durationMs(), () => {
      for (const { disk } of slow) disk.resume()
    })
  }

  /** Replaces one or two disks by empty ones that are never accepted. At least one member keeps its disk (H27). */
  #wipePermanently(): void {
    const { machines, wiped, dataLosses } = this.#world
    const count = this.#random.whole(1, 2)
    if (wiped.size > 0 || dataLosses.unrecovered.length > 0) return
    const victims = machines.filter(() => this.#random.chance(0.6)).slice(0, count)
    for (const machine of victims) {
      wiped.add(machine.id)
      machine.wipe()
    }
  }

  /**
   * Flips a bit in synced data. Unless it is overwritten, the node detects it on reading, at the next start at the
   * latest.
   */
  #corrupt(victim: Machine, kind: 'rotLog' | 'rotState'): void {
    const { dataLosses, timeline } = this.#world
    const bit = kind === 'rotLog' ? this.#bitOfLog(victim) : this.#bitOfState()
    if (kind === 'rotLog' && this.#random.chance(0.2)) victim.journal.rot()
    else if (!victim.disk.flipBit(bit)) return
    dataLosses.add(victim, kind === 'rotLog' ? 'rottenLog' : 'rottenState')
    const { disk } = victim
    timeline.after(this.#random.exponential(this.#random.pick([20, 3000])), () => {
      if (victim.disk === disk) victim.crash(this.#random.chance(0.5))
    })
  }

  #bitOfLog({ disk }: Machine): FlippedBit {
    const { firstIndex, lastIndex } = disk.durable()
    const kind = this.#random.pick(['entry', 'entry', 'entry', 'hardState', 'meta', 'founding'] as const)
    if (kind !== 'entry') return { kind }
    return {
      kind,
      index: asIndex(Math.min(lastIndex, this.#random.whole(firstIndex, Math.max(firstIndex, lastIndex)))),
    }
  }

  #bitOfState(): FlippedBit {
    if (this.#random.chance(0.3)) return { kind: 'checkpoint' }
    return { kind: 'record', place: this.#random.whole(0, 8) }
  }

  /** Discards synced checkpoints. If the log cannot make up for them, only the state must be replaced, not the disk. */
  *#loseStateTail(victim: Machine): Task {
    const { dataLosses, operator } = this.#world
    operator.hold(victim)
    victim.crash(this.#random.chance(0.5))
    if (victim.disk.durable().state.generation === 0 && victim.disk.loseTail('state', this.#random.whole(1, 3)) > 0) {
      dataLosses.add(victim, 'rottenState')
    }
    operator.release(victim)
    yield* sleep(this.#world.timeline, 0)
  }

  /**
   * Discards synced log writes. If the leader knew of them, it must detect the loss, and until then the node can reach
   * only the leader. If a checkpoint covers the lost entries, the node must detect the loss itself. If the writes were
   * promised but no node can detect their loss, the disk is replaced, because no cluster can survive that.
   *
   * `start` restarts the node: as a new process, or with the same process epoch to simulate a reverted VM snapshot.
   */
  *#loseLogTail(victim: Machine, start = (machine: Machine): void => machine.start()): Task {
    const { dataLosses, operator, raftChecks, leader, timeline } = this.#world
    const raft = leader?.node?.replica?.core.raft
    if (leader === null || leader === victim || raft?.role.kind !== 'leader') return
    const heard = raft.role.progress.get(victim.id)?.matchIndex ?? asIndex(0)
    const { currentTerm } = raft
    operator.hold(victim)
    victim.crash(this.#random.chance(0.5))
    const { disk } = victim
    const announced = disk.durable().meta
    const committed = Math.min(disk.durable().lastIndex, raftChecks.lastCommitted)
    if (disk.loseTail('log', this.#random.whole(1, 6)) > 0) {
      const durable = disk.durable()
      const { hardState, meta, state } = durable
      const hasLostItsTerm = (state.checkpoint?.term ?? 0) > hardState.currentTerm
      // A snapshot install that completes at the next start replaces the lost older entries.
      const installed = durable.isInstalling ? (state.checkpoint?.index ?? 0) : 0
      const lastIndex = asIndex(Math.max(durable.lastIndex, installed))
      // A stored process epoch is a promise, because nodes that know it reject an earlier one. So is having joined, and
      // so are committed entries: a leader counts its own disk without sending an acknowledgment. A snapshot does not
      // hide that loss, because a new process reports where its log ended before it completed the snapshot install.
      const hasForgotten =
        raftChecks.promises.hasForgotten({ meta, hardState, lastIndex: durable.lastIndex }) ||
        meta?.epoch !== announced?.epoch ||
        meta?.bootstrapped !== announced?.bootstrapped ||
        lastIndex < committed
      // Losing a write that replaced conflicting entries brings those entries back.
      const covered = state.checkpoint === null || durable.isInstalling ? null : durable.entryAt(state.checkpoint.index)
      const contradictsCheckpoint = covered !== null && covered.term !== state.checkpoint?.term
      const isSelfEvident = hasLostItsTerm || contradictsCheckpoint || (state.checkpoint?.index ?? 0) > lastIndex
      const isWitnessed =
        hardState.currentTerm < currentTerm ? heard > 0 : hardState.currentTerm === currentTerm && lastIndex < heard
      // Losing writes that no node relies on does not count as data loss.
      if (isWitnessed || hasForgotten || isSelfEvident) dataLosses.add(victim, 'lostTail')
      if (isWitnessed) {
        raftChecks.promises.excuse(disk.durable())
        yield* this.#awaitDetection(victim, leader, start)
      } else if (hasForgotten && !isSelfEvident) {
        operator.replaceDisk(victim)
      }
    }
    operator.release(victim)
    yield* sleep(timeline, 0)
  }

  *#awaitDetection(victim: Machine, leader: Machine, start: (machine: Machine) => void): Task {
    const { operator, network, timeline, failures } = this.#world
    const { process } = leader
    const { disk } = victim
    this.#world.note(`fault: ${victim.id} has lost its tail, and ${leader.id} knows`)
    network.confine(victim.id, leader.id)
    start(victim)
    const until = timeline.now + detectionMs
    const isFound = (): boolean => victim.disk !== disk || failures.has(victim.id)
    let haveMet = false
    while (timeline.now < until && !isFound() && leader.isUp && leader.process === process) {
      yield* sleep(timeline, 10)
      haveMet ||= leader.process === process && victim.node?.peers.isConnected(leader.id) === true
    }
    assert(isFound() || !haveMet, () => `S3: ${leader.id} did not see what ${victim.id} has lost`)
    if (victim.disk === disk) operator.replaceDisk(victim)
    network.confine(victim.id, null)
  }
}

/** Resumes the process as from a VM snapshot. If the disk has no process epoch yet, it starts a new process. */
function revertToSnapshot(machine: Machine): void {
  if (machine.disk.durable().meta === null) machine.start()
  else machine.resume()
}
