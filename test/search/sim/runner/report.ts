// Formats the simulator's output: the totals after a run of many seeds, and the log of client calls.
import type { World } from '../world/world.ts'
import { rareEventKinds, noRareEvents, describeRareEvents } from '../coverage/rare-events.ts'
import { describeMessageCases } from '../coverage/message-cases.ts'
import type { MessageCounts } from '../coverage/message-cases.ts'
import type { RunResult } from './run.ts'

export interface ResourceUsage {
  readonly elapsedMs: number
  /** User and system time of all threads. */
  readonly cpuMs: number
  readonly jobs: number
}

export class Totals {
  readonly failed: number[] = []
  readonly #rareEvents = noRareEvents()
  readonly #messageCounts: MessageCounts[] = []
  #checked = 0
  #undecided = 0
  #passed = 0
  #simulatedMs = 0
  #operations = 0
  #grants = 0
  #frames = 0
  /** How often each seed is run. The reported speed accounts for it. */
  readonly #runsPerSeed: number

  constructor(plays: number) {
    this.#runsPerSeed = plays
  }

  add({ simulatedMs, operations, grants, frames, rareEvents, messageCounts, histories }: RunResult): void {
    this.#passed++
    this.#simulatedMs += simulatedMs
    this.#operations += operations
    this.#grants += grants
    this.#frames += frames
    this.#messageCounts.push(messageCounts)
    this.#checked += histories.checked
    this.#undecided += histories.undecided
    for (const kind of rareEventKinds) this.#rareEvents[kind] += rareEvents[kind]
  }

  /** The last lines of a run. The totals leave out the work of failed seeds. */
  lines({ elapsedMs, cpuMs, jobs }: ResourceUsage): readonly string[] {
    const seconds = this.#simulatedMs / 1000
    const perSecond = (count: number): string => (count / (seconds || 1)).toFixed(1)
    return [
      `${this.#passed + this.failed.length} seeds${this.#runsPerSeed > 1 ? ', each twice' : ''}: ` +
        `${(seconds / 3600).toFixed(2)} h simulated, ${this.#operations} operations, ${this.#grants} grants, ` +
        `${this.failed.length} failed`,
      `${(elapsedMs / 1000).toFixed(1)} s with ${jobs} at once, ${(cpuMs / 1000).toFixed(1)} s of processor time: ` +
        `${this.#speed(cpuMs)} times real time per core; per simulated second ${perSecond(this.#operations)} ` +
        `operations and ${perSecond(this.#frames)} messages`,
      describeRareEvents(this.#rareEvents),
      `${this.#checked - this.#undecided} of ${this.#checked} lock histories have an order; no verdict on the others`,
      describeMessageCases(this.#messageCounts),
    ]
  }

  #speed(cpuMs: number): string {
    return ((this.#simulatedMs * this.#runsPerSeed) / (cpuMs || 1)).toFixed(0)
  }
}

/** Logs every later call that reaches a node and every response that reaches a client. Meant for small simulations. */
export function logCalls({ frontend, trace }: World): void {
  const { onResponse: heard } = frontend
  frontend.onRequest = (node, { operation, params, query, body }) =>
    trace.log(`${node} receives ${operation} ${JSON.stringify({ ...params, ...query, ...body })}`)
  frontend.onResponse = (from, response) => {
    heard(from, response)
    const { kind, ...fields } = response
    trace.log(`${from} responds ${kind} ${JSON.stringify(fields)}`)
  }
}
