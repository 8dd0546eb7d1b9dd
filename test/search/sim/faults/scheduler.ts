// Schedules faults: every few seconds it injects one of the kinds that the scenario allows (fault.ts).
import type { NextEvent } from '../scenario/events.ts'
import { Fault } from './fault.ts'
import type { FaultTrigger, FaultTriggers } from './fault.ts'
import type { Machine } from '../machines/machine.ts'
import type { Random } from '../../../support/random.ts'
import { faultKinds } from '../scenario/fault-kinds.ts'
import { start } from '../engine/task.ts'
import type { World } from '../world/world.ts'
import { precondition } from '../../../support/harness-error.ts'

export class FaultScheduler {
  readonly #world: World
  readonly #random: Random
  readonly #triggers: FaultTriggers
  #active = true
  #lastLeader: Machine | null = null
  #deposed = 0
  #changes = 0

  constructor(world: World) {
    this.#world = world
    this.#random = world.random.fork('faults')
    const inactive: FaultTrigger = { random: this.#random, left: 0 }
    this.#triggers = { leaders: inactive, installs: inactive, snapshotReceivers: inactive }
  }

  start(): void {
    const { schedule, scenario } = this.#world
    const { faults, faultPauseMs } = scenario
    const random = this.#random.fork('kinds and pauses')
    let count = 0
    const draw = (): NextEvent => ({
      afterMs: random.exponential(faultPauseMs),
      what: `${count++} ${random.pick(faults)}`,
    })
    if (faults.includes('changeMembers')) this.#changeMembers()
    if (faults.length > 0) start(schedule.follow({ name: 'fault', draw }, (fault) => this.#inject(fault)))
  }

  /** Schedules membership changes independently of the other faults, so that those can occur during a change. */
  #changeMembers(): void {
    const random = this.#random.fork('changes')
    const pauseMs = random.pick([300, 1000, 3000])
    let count = 0
    const draw = (): NextEvent => ({ afterMs: random.exponential(pauseMs), what: `m${count++} changeMembers` })
    start(this.#world.schedule.follow({ name: 'change', draw }, (fault) => this.#inject(fault)))
  }

  /** Sometimes injects a fault while the leader writes a membership change, which is too brief to be hit by chance. */
  writesChange(machine: Machine): void {
    const { schedule, scenario, leader } = this.#world
    if (!this.#active || machine !== leader) return
    const name = `amid change ${++this.#changes}`
    const random = this.#random.fork(name)
    if (!random.chance(0.3) || !schedule.happens(name)) return
    const fault = new Fault(this.#world, random)
    if (random.chance(0.5)) return fault.hitLeader(machine)
    this.#world.timeline.after(0, () => {
      const kind = random.pick(scenario.faults)
      this.#world.note(`fault: ${kind} ${name}`)
      fault.inject(kind, this.#triggers)
    })
  }

  newLeader(machine: Machine): void {
    if (!this.#active) return
    this.#readAtDeposed(machine)
    this.#fire(this.#triggers.leaders)?.hitLeader(machine)
  }

  committed(index: number): void {
    const { schedule, clients, machines, scenario } = this.#world
    if (!this.#active || clients.length === 0) return
    const name = `read after commit ${index}`
    const random = this.#random.fork(name)
    if (random.chance(scenario.style.habits.readAfterCommit) && schedule.happens(name))
      random.pick(clients).readAt(random.pick(machines).id)
  }

  takesSnapshot(machine: Machine): void {
    if (!this.#active) return
    this.#fire(this.#triggers.installs)?.hitInstall(machine)
    this.#fire(this.#triggers.snapshotReceivers)?.hitSnapshotReceiver(machine)
  }

  /** Sends reads to the deposed leader, which may not know yet that there is a new one (B54, S6). */
  #readAtDeposed(machine: Machine): void {
    const deposed = this.#lastLeader
    this.#lastLeader = machine
    if (deposed === null || deposed === machine) return
    const { schedule, clients, timeline } = this.#world
    const name = `reads at deposed leader ${++this.#deposed}`
    if (!schedule.happens(name)) return
    const random = this.#random.fork(name)
    for (let read = 0; read < 12; read++) {
      timeline.after(random.between(0, 700), () => random.pick(clients).readAt(deposed.id))
    }
  }

  /** Stops injecting faults, and heals all that can be undone. */
  stop(): void {
    this.#active = false
    const { network, machines, wiped, failures, timeline } = this.#world
    this.#world.healedAt = timeline.now
    network.healAll()
    network.faults = { ...network.faults, loss: 0, duplicate: 0, reorder: 0 }
    this.#world.operator.pauseMs = 0
    for (const machine of machines) {
      machine.disk.resume()
      machine.disk.slow(1)
      machine.free()
      machine.endShortage()
      machine.faults.stallChance = 0
      if (machine.process !== null) machine.process.crashCountdown = null
      machine.process?.resume()
      if (!wiped.has(machine.id) && !failures.has(machine.id)) this.#world.operator.startIfAllowed(machine)
    }
    this.#world.note('healed')
  }

  #inject(fault: string): boolean {
    if (!this.#active) return false
    const [number, name] = fault.split(' ')
    const kind = faultKinds.find((known) => known === name)
    precondition(kind !== undefined, () => `${fault} is a fault`)
    this.#world.faults++
    this.#world.note(`fault: ${fault}`)
    new Fault(this.#world, this.#random.fork(`fault ${number}`)).inject(kind, this.#triggers)
    return true
  }

  #fire(trigger: FaultTrigger): Fault | null {
    if (trigger.left === 0) return null
    return new Fault(this.#world, trigger.random.fork(`${trigger.left--}`))
  }
}
