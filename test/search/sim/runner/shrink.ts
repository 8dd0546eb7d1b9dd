// Shrinks a failing seed by delta debugging: it removes events and adverse conditions for as long as the run still
// violates the same guarantee. Each removal shifts all timing, if only by microseconds, so a candidate that passes is
// retried with other delays before it is discarded.
import type { Events } from '../scenario/events.ts'
import type { Plan } from '../scenario/plan.ts'
import { isSameData } from '../../../support/same-data.ts'
import { createRandom } from '../../../support/random.ts'
import { runToFailure } from './run.ts'
import type { RunOptions, SeedFailed } from './run.ts'
import { drawScenario } from '../scenario/scenario.ts'
import type { Scenario } from '../scenario/parameters.ts'
import type { World } from '../world/world.ts'

/** How often a candidate is run before it is discarded. */
const runsMax = 3

/** The adverse conditions that a scenario can have, each with the change that removes it. */
const troubles: Readonly<Record<string, (scenario: Scenario) => Partial<Scenario>>> = {
  'five members': ({ members }) => ({ members: members === 5 ? 3 : members }),
  'wild clocks': () => ({ clocks: 'good' }),
  stalls: () => ({ stallChance: 0 }),
  'slow disks': () => ({ writeMs: [0.2, 1] }),
  'a slow network': ({ network }) => ({ network: { ...network, delayMinMs: 0.1, delayMeanMs: 0.1 } }),
  'loss of frames': ({ network }) => ({ network: { ...network, loss: 0, duplicate: 0, reorder: 0 } }),
  'silence after cuts': ({ network }) => ({ network: { ...network, backoff: false } }),
  checkpoints: ({ compaction }) => ({ compaction: { ...compaction, entries: 1e6, logBytes: 1e9, records: 1e6 } }),
  'slow answers': () => ({ slowResponseChance: 0 }),
  'slow hang-ups': () => ({ slowHangUpChance: 0 }),
  restores: () => ({ restores: 0 }),
  'trouble at the founding': () => ({ bootstrapCrashes: 0, bootstrapWipes: 0, bootstrapNetworkFaults: false }),
}

export interface ShrinkResult {
  /** The same failure with the smallest plan found. */
  readonly failed: SeedFailed
  readonly runs: number
}

/** Stops when nothing more can be left out, or after `budgetMs`. `prepare` must be the one with which `failed` ran. */
export function shrink(failed: SeedFailed, budgetMs: number, prepare: RunOptions['prepare'] = () => {}): ShrinkResult {
  const shrinker = new Shrinker(failed, performance.now() + budgetMs, prepare)
  shrinker.run()
  return shrinker
}

/** A reduced version of the failing simulation. */
interface Candidate {
  readonly events: Events
  readonly troubles: readonly string[]
  readonly faultsMs: number
}

class Shrinker implements ShrinkResult {
  failed: SeedFailed
  runs = 0
  readonly #until: number
  readonly #prepare: (world: World) => void
  readonly #drawn: Scenario
  /** The changes that the failing plan already had. */
  readonly #given: Partial<Scenario>
  #smallest: Candidate

  constructor(failed: SeedFailed, until: number, prepare: (world: World) => void) {
    const { seed, plan, events } = failed
    this.failed = failed
    this.#until = until
    this.#prepare = prepare
    this.#drawn = drawScenario(createRandom(seed).fork('scenario'), plan.only)
    this.#given = plan.change ?? {}
    const { faultsMs } = { ...this.#drawn, ...this.#given }
    this.#smallest = { events, troubles: Object.keys(troubles), faultsMs }
  }

  run(): void {
    for (let before = Infinity; this.#size < before;) {
      before = this.#size
      for (const trouble of this.#smallest.troubles) this.#leaveOut([trouble])
      for (const group of groupsOf(this.#smallest.events)) this.#leaveOut(group)
      for (let parts = 2; parts < 2 * this.#size; parts *= 2) this.#leaveOutPartsOf(parts)
      this.#try({ faultsMs: this.#smallest.faultsMs / 2 })
    }
    // Whole milliseconds are easier to read.
    const events = Object.entries(this.#smallest.events).map(([event, at]) => [event, Math.round(at)] as const)
    this.#try({ events: Object.fromEntries(events), faultsMs: Math.ceil(this.#smallest.faultsMs) })
  }

  get #size(): number {
    return Object.keys(this.#smallest.events).length + this.#smallest.troubles.length
  }

  /**
   * Splits the events into `parts` chunks and tries to remove each, earliest first, because most early events are
   * irrelevant.
   */
  #leaveOutPartsOf(parts: number): void {
    const events = Object.keys(this.#smallest.events)
    const size = Math.ceil(events.length / parts)
    for (let from = 0; from < events.length; from += size) this.#leaveOut(events.slice(from, from + size))
  }

  #leaveOut(things: readonly string[]): void {
    const events = Object.entries(this.#smallest.events).filter(([event]) => !things.includes(event))
    const left = this.#smallest.troubles.filter((trouble) => !things.includes(trouble))
    if (events.length + left.length < this.#size) this.#try({ events: Object.fromEntries(events), troubles: left })
  }

  #try(change: Partial<Candidate>): void {
    const candidate = { ...this.#smallest, ...change }
    const { seed, plan, leftMs } = this.failed
    for (let play = 0; play < runsMax && performance.now() < this.#until; play++) {
      const noise = (plan.noise ?? 0) + play
      const smaller: Plan = { ...plan, change: this.#changeFor(candidate), events: candidate.events, noise }
      this.runs++
      const failed = runToFailure(seed, { ...smaller, prepare: this.#prepare, stopsAfterFaults: leftMs > 0 })
      if (failed === null || guaranteeOf(failed) !== guaranteeOf(this.failed)) continue
      this.failed = failed
      // Drop the time after the failure, except for a margin of 1 s, because a smaller plan may fail later.
      const faultsMs = Math.min(candidate.faultsMs, candidate.faultsMs - failed.leftMs + 1000)
      this.#smallest = { ...candidate, events: failed.events, faultsMs }
      return
    }
  }

  /** The fields in which the candidate's scenario differs from the one that the seed draws. */
  #changeFor({ troubles: left, faultsMs }: Candidate): Partial<Scenario> {
    let scenario: Scenario = { ...this.#drawn, ...this.#given, faultsMs }
    for (const [trouble, without] of Object.entries(troubles)) {
      if (!left.includes(trouble)) scenario = { ...scenario, ...without(scenario) }
    }
    const drawn = new Map<string, unknown>(Object.entries(this.#drawn))
    return Object.fromEntries(Object.entries(scenario).filter(([key, value]) => !isSameData(value, drawn.get(key))))
  }
}

/** Groups the events: all faults of a kind, all jobs of a client. */
function groupsOf(events: Events): readonly (readonly string[])[] {
  const groups = new Map<string, string[]>()
  for (const event of Object.keys(events)) {
    const group = event.startsWith('fault') ? event.replace(/\d+/, '') : event.replace(/[. ].*/, '')
    groups.getOrInsert(group, []).push(event)
  }
  return [...groups.values()]
}

/** The tag of the violated guarantee or, without a tag, the whole message with its numbers removed. */
function guaranteeOf({ reason }: SeedFailed): string {
  const [tag] = /^([A-Z]?\d+|linearizability|model)(?=:)/.exec(reason) ?? []
  return tag ?? reason.replace(/\d+/g, '')
}
