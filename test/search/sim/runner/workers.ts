// Runs many seeds on several cores. Each thread takes the next seed when it is free. Verdicts are reported in seed
// order, so the output does not depend on the number of cores.
import { Worker } from 'node:worker_threads'
import { fromRoot } from '../../../support/checkout.ts'
import type { RunResult } from './run.ts'
import type { Profile } from '../scenario/scenario.ts'
import type { Scenario } from '../scenario/parameters.ts'

/** Options that apply to all seeds of a command. */
export interface SeedOptions {
  readonly only: Profile | null
  /** Runs every seed twice and requires identical traces. */
  readonly twice: boolean
  /** Overrides parts of the scenario that each seed draws. */
  readonly change?: Partial<Scenario>
}

export interface Failure {
  readonly seed: number
  readonly message: string
}

/** The result of one seed. */
export type Verdict<Result = RunResult> =
  | { readonly kind: 'passed'; readonly seed: number; readonly result: Result }
  | FailedVerdict
type FailedVerdict = Failure & { readonly kind: 'failed' }

export interface WorkerPlan<Result> {
  readonly from: number
  readonly count: number
  /** Asked before each seed starts. */
  readonly isOver?: () => boolean
  readonly jobs: number
  readonly manner: SeedOptions
  /** The module that each thread runs: it receives seeds and posts verdicts. Defaults to the cluster simulation. */
  readonly program?: string
  /** Called once for every seed, in the order of the seeds. */
  readonly onVerdict: (verdict: Verdict<Result>) => void
}

/** Runs all seeds. Rejects if a thread fails without a verdict, or if `onVerdict` throws. */
export async function runSeeds<Result = RunResult>(deps: WorkerPlan<Result>): Promise<void> {
  const queue = new Queue(deps)
  await Promise.all(Array.from({ length: Math.min(deps.jobs, deps.count) }, () => work(queue, deps)))
}

class Queue<Result> {
  readonly #deps: WorkerPlan<Result>
  #next: number
  #nextToReport: number
  readonly #early = new Map<number, Verdict<Result>>()

  constructor(deps: WorkerPlan<Result>) {
    this.#deps = deps
    this.#next = deps.from
    this.#nextToReport = deps.from
  }

  take(): number | null {
    if (this.#deps.isOver?.() === true) return null
    return this.#next < this.#deps.from + this.#deps.count ? this.#next++ : null
  }

  completed(verdict: Verdict<Result>): void {
    this.#early.set(verdict.seed, verdict)
    for (;;) {
      const next = this.#early.get(this.#nextToReport)
      if (next === undefined) return
      this.#early.delete(this.#nextToReport++)
      this.#deps.onVerdict(next)
    }
  }
}

/** A simulation produces much short-lived garbage, so a larger young generation reduces garbage collection time. */
export const resourceLimits = { maxYoungGenerationSizeMb: 128 }

async function work<Result>(
  queue: Queue<Result>,
  { manner, program = 'test/search/sim/runner/worker-thread.ts' }: WorkerPlan<Result>,
): Promise<void> {
  const worker = new Worker(fromRoot(program), { workerData: manner, resourceLimits })
  try {
    for (let seed = queue.take(); seed !== null; seed = queue.take()) queue.completed(await ask(worker, seed))
  } finally {
    await worker.terminate()
  }
}

async function ask<Result>(worker: Worker, seed: number): Promise<Verdict<Result>> {
  return new Promise((resolve, reject) => {
    worker.once('message', resolve)
    worker.removeAllListeners('error').once('error', reject)
    worker.postMessage(seed)
  })
}
