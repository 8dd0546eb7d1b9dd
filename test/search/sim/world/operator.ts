// Simulates a human operator. It restarts processes, replaces disks that were reported as damaged, and asks a member to
// accept a rejected new disk, as the node's error advises (DESIGN 6, "Coming back after a wipe"). It does nothing else,
// because that could hide damage that the nodes fail to detect.
import { assert } from '../../../../src/base/assert.ts'
import type { DiskId } from '../../../../src/base/ids.ts'
import type { Failure } from '../../../../src/node/host/host.ts'
import type { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import type { Machine } from '../machines/machine.ts'
import type { Random } from '../../../support/random.ts'
import { sleep, start, wait } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { OperatedWorld } from './operated-world.ts'

/** The operator's timeout. It is longer than a node takes to report an unknown outcome. */
const timeoutMs = 8000

export class Operator {
  /** Disks that members were asked to accept. */
  readonly submittedDisks = new Set<DiskId>()
  readonly #replaced = new Set<DiskId>()
  /** Healthy disks that were removed from their machines. */
  readonly #takenOut = new Map<Machine, MemoryDisk>()
  readonly #exchanges: Random
  readonly #world: OperatedWorld
  readonly #random: Random
  /** Machines that the operator must not start. */
  readonly #held = new Set<Machine>()
  readonly #readmitting = new Set<Machine>()
  /** Mean time until the operator restarts a machine. */
  pauseMs: number

  constructor(world: OperatedWorld, pauseMs = 2500) {
    this.pauseMs = pauseMs
    this.#world = world
    this.#random = world.random.fork('operator')
    this.#exchanges = this.#random.fork('exchanges')
  }

  /** Until `release`, the operator does not start the machine. */
  hold(machine: Machine): void {
    this.#held.add(machine)
  }

  release(machine: Machine): void {
    this.#held.delete(machine)
    this.#startLater(machine)
  }

  /** Starts a machine, unless it is held or has failed. */
  startIfAllowed(machine: Machine): void {
    if (!this.#held.has(machine) && !this.#world.failures.has(machine.id)) machine.start()
  }

  /** Handles the end of a process. `failure` is the reason if it exited on its own, and null if a fault killed it. */
  ended(machine: Machine, failure: Failure | null): void {
    if (failure === null) return this.#startLater(machine)
    const { dataLosses, wiped, rareEvents } = this.#world
    const loss = dataLosses.of(machine)
    switch (failure.code) {
      case 'write_failed':
        rareEvents.count('writes failed')
        return this.#startLater(machine)
      case 'damaged':
        rareEvents.count(loss === 'lostTail' ? 'tails found missing' : 'disks found damaged')
        // The next start throws the damaged state away.
        if (loss === 'rottenState') return this.#startLater(machine)
        return this.replaceDisk(machine)
      case 'old_run':
        rareEvents.count('tails found missing')
        return this.replaceDisk(machine)
      case 'stranger':
        if (!wiped.has(machine.id)) start(this.#readmit(machine))
        return
      case 'removed':
        // A process supervisor may restart a removed node, which then exits again.
        return this.#startLater(machine)
      case 'diverged':
        return
    }
  }

  /** Handles a node with `--join` and an unknown disk, which logs that it is waiting instead of exiting. */
  waitsWithNewDisk(machine: Machine): void {
    if (this.#world.dataLosses.of(machine) !== null) start(this.#readmit(machine))
  }

  /** Discards all disks of a machine that was removed. */
  discardDisks(machine: Machine): void {
    this.#takenOut.delete(machine)
    this.#world.failures.delete(machine.id)
    this.#world.dataLosses.forget(machine)
    this.replaceDisk(machine)
  }

  /** Replaces the machine's disk with an empty one. */
  replaceDisk(machine: Machine): void {
    this.#world.note(`operator: ${machine.id} gets an empty disk`)
    machine.wipe()
    this.#startLater(machine)
  }

  hasFormerDisk(machine: Machine): boolean {
    return this.#takenOut.has(machine)
  }

  /**
   * Replaces a healthy disk with an empty one, or with the machine's former disk, which members must then accept again.
   */
  exchangeDisk(machine: Machine): void {
    const { disk } = machine
    const former = this.#takenOut.get(machine)
    this.#takenOut.set(machine, disk)
    if (former === undefined || this.#exchanges.chance(0.4)) {
      this.replaceDisk(machine)
    } else {
      this.#world.note(`operator: ${machine.id} gets a disk that it has had`)
      this.#world.rareEvents.count('disks named again')
      machine.mount(former)
      // The operator asks members to accept the disk either now, or only after it has been rejected.
      if (this.#exchanges.chance(0.7)) start(this.#readmit(machine))
      this.#startLater(machine)
    }
    // Temporary faults of the old disk end when it is taken out.
    disk.resume()
    disk.slow(1)
    disk.free()
  }

  #startLater(machine: Machine): void {
    this.#world.timeline.after(this.#random.exponential(this.pauseMs), () => this.startIfAllowed(machine))
  }

  /** Asks random members to accept the machine's disk until one confirms it. */
  *#readmit(machine: Machine): Task {
    if (this.#readmitting.has(machine)) return
    this.#readmitting.add(machine)
    const diskId = machine.disk.durable().meta?.diskId ?? null
    assert(diskId !== null, () => `${machine.id} was refused with a disk without a name`)
    const { timeline, machines, failures, rareEvents } = this.#world
    const { disk } = machine
    for (let isDone = false; !isDone;) {
      yield* sleep(timeline, 100 + this.#random.exponential(this.pauseMs / 4))
      if (machine.disk !== disk && this.#world.dataLosses.of(machine) === null)
        return void this.#readmitting.delete(machine)
      const member = this.#random.pick(machines.filter((other) => other !== machine))
      isDone = (yield* this.#ask(member, machine, diskId)) === 'done'
    }
    if (!this.#replaced.has(diskId)) rareEvents.count('members replaced')
    this.#replaced.add(diskId)
    this.#readmitting.delete(machine)
    failures.delete(machine.id)
    machine.start()
  }

  *#ask(member: Machine, { id }: Machine, diskId: DiskId): Task<string> {
    const { timeline } = this.#world
    return yield* wait<string>((settle) => {
      const replica = member.node?.replica ?? null
      timeline.after(replica === null ? 1 : timeoutMs, () => settle('unknown'))
      if (replica === null) return
      // From here on the disk may be accepted, whatever the response is.
      this.submittedDisks.add(diskId)
      member.process?.arrive(() =>
        replica.operators.replace({ member: id, diskId, done: (result) => timeline.after(1, () => settle(result)) }),
      )
    })
  }
}
