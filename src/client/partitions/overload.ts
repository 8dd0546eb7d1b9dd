// Keeps a shared outage from piling all partitions on the workers that are the last to notice it.
//
// When several workers fail, the cause may be a dependency that all of them use. Each member then lowers the
// `maxPartitions` that it publishes to two shares, which the plans of all releases respect. The other failing
// partitions stay where they are. A member that carries this load for a while without failing lifts its limit.
import type { Timer, Timers } from '../shared/clock.ts'
import { sharesOf } from './assignment.ts'
import type { Group } from './group.ts'
import { maxOf, takesPart } from './plan.ts'
import type { Snapshot } from './plan.ts'
import type { Workload } from './workload.ts'

export interface OverloadDeps {
  readonly timers: Timers
  readonly workload: Workload
  /** Called when a timer has changed the limit. */
  readonly onChange: () => void
}

export class OverloadGuard {
  readonly #deps: OverloadDeps
  #limit = Infinity
  #isAtLimit = false
  #isLifted = false
  #trial: Timer | null = null

  constructor(deps: OverloadDeps) {
    this.#deps = deps
  }

  /** The most partitions that the member takes now. */
  get limit(): number {
    return this.#isLifted ? Infinity : this.#limit
  }

  update(group: Group, state: Snapshot): void {
    this.#limit = limitOf(group, state)
    if (this.#deps.workload.isHealthy) return
    this.#isLifted = false
    this.stop()
  }

  /**
   * Lifts the limit after a trial, and restores it after the same time without need. Only the state at the end of that
   * time counts, because bad hosts take partitions back briefly whenever they try again.
   */
  noteAssigned(count: number): void {
    const { timers, workload, onChange } = this.#deps
    this.#isAtLimit = count >= this.#limit && workload.isHealthy
    if (this.#isAtLimit === this.#isLifted) return
    this.#trial ??= timers.setTimer(workload.trialMs, () => {
      this.#trial = null
      this.#isLifted = this.#isAtLimit
      onChange()
    })
  }

  stop(): void {
    this.#trial?.cancel()
    this.#trial = null
  }
}

/** Twice the largest share if several peers are standbys, and otherwise Infinity. */
function limitOf({ digest, names }: Group, { members, closedRound }: Snapshot): number {
  const peers = members.filter((member) => member.digest === digest && takesPart(member, closedRound))
  if (peers.filter(({ status }) => status === 'standby').length < 2) return Infinity
  const takers = peers.map((peer) => ({ max: maxOf(peer), held: [] }))
  const limit = 2 * Math.max(...sharesOf(names.length, takers).values())
  return limit < names.length ? limit : Infinity
}
