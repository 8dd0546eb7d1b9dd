// Implements `npm run sim -- --seconds N`: several searches take turns on all cores, up to the first violation.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { fromRoot } from '../../../support/checkout.ts'
import type { SeedRange } from '../core/command.ts'
import { resourceLimits } from '../runner/workers.ts'
import { describeViolation, searches } from './searches.ts'
import { Turns } from './turns.ts'
import type { Shares, Turn } from './turns.ts'

/** Prints the violations and the totals. Returns the first turn that failed, or null if all passed. */
export async function searchInTurns(
  shares: Shares,
  range: SeedRange & { readonly jobs: number },
): Promise<Turn | null> {
  const turns = new Turns(shares, range)
  const failed: Turn[] = []
  const next = (): Turn | null => (failed.length === 0 && performance.now() < range.until ? turns.take() : null)

  async function work(): Promise<void> {
    const worker = new Worker(fromRoot('test/search/sim/timed/worker-thread.ts'), { resourceLimits })
    for (let turn = next(); turn !== null; turn = next()) {
      const startedAt = performance.now()
      const violation = await play(worker, turn)
      turns.charge(turn, performance.now() - startedAt)
      if (violation !== null) {
        failed.push(turn)
        console.log(describeViolation(turn.search, turn.seed, violation))
      } else if (!range.quiet) console.log(`seed ${turn.seed}: no violation`)
    }
    await worker.terminate()
  }

  await Promise.all(Array.from({ length: range.jobs }, work))
  for (const { search, seeds, spentMs } of turns.progress) {
    const failures = failed.filter((turn) => turn.search === search).length
    console.log(`${seeds} seeds of --${search} in ${(spentMs / 1000).toFixed(0)} s, ${failures} failed`)
  }
  return failed[0] ?? null
}

async function play(worker: Worker, turn: Turn): Promise<string | null> {
  worker.postMessage(turn)
  try {
    const [violation] = await once(worker, 'message')
    return violation
  } catch (cause) {
    throw new Error(`the search itself failed in npm run sim -- --${turn.search} --seed ${turn.seed}`, { cause })
  }
}

/** Runs one seed in this thread, and prints its log. Returns whether it passed. */
export async function printSeed({ search, seed }: Turn, { quiet }: { readonly quiet: boolean }): Promise<boolean> {
  const runSeed = await searches[search]({ shrinks: true, ...(!quiet && { log: console.log }) })
  const violation = await runSeed(seed)
  console.log(violation === null ? `seed ${seed}: no violation` : describeViolation(search, seed, violation))
  return violation === null
}
