// Injects faults one after the other. Several injectors run independently, each with its own faults in a seeded random
// order. An injector goes through all of its faults before reshuffling, so every kind occurs in every round, however
// short.
import { setTimeout as pause } from 'node:timers/promises'
import type { Random } from '../../support/random.ts'
import type { Fault, Testbed } from './fault.ts'
import type { Timeline } from './timeline.ts'
import { shuffled } from '../../support/random.ts'

export interface Injector {
  /** The name of the injector's lane in the timeline. */
  readonly name: string
  readonly faults: readonly Fault[]
}

export interface Injection {
  readonly scene: Testbed
  readonly timeline: Timeline
  readonly random: Random
  /** Mean time between two faults of an injector. */
  readonly pauseMs: number
  /** The minimum duration of fault injection. */
  readonly forMs: number
  /**
   * Whether the round has had enough activity. Injection continues until this is true, for at most `passesMax` passes.
   */
  readonly isEnough: () => boolean
}

/** The maximum number of passes through all faults while waiting for enough activity. */
const passesMax = 5

/** Injects faults, and resolves when the last one has been healed. */
export async function injectFaults({ name, faults }: Injector, injection: Injection): Promise<void> {
  const { scene, timeline, random, pauseMs, forMs, isEnough } = injection
  for (let passes = 0; ; passes++) {
    const isOver = (): boolean => passes > 0 && timeline.now >= forMs && (isEnough() || passes >= passesMax)
    const draws = random.fork(`${name} ${passes}`)
    for (const [turn, fault] of shuffled(faults, draws).entries()) {
      if (isOver()) return
      await pause(draws.exponential(pauseMs))
      const span = timeline.begin(name, fault.name)
      // Each fault gets its own random stream, so that it does not influence the next fault.
      await fault.inject({ ...scene, random: draws.fork(String(turn)), describe: (text) => (span.detail = text) })
      timeline.end(span)
    }
  }
}
