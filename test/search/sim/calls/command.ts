// Implements `npm run sim -- --calls`: runs many seeds of the multiplexed-connection simulation, or one with a full
// log.
import { runSeeds } from '../runner/workers.ts'
import type { WorkerPlan } from '../runner/workers.ts'
import { callsEventKinds, noCallsEvents } from './rare-events.ts'
import { CallsSeedFailed, runCallsSeed } from './run.ts'
import type { CallsRun } from './run.ts'
import { SharedServers } from './servers.ts'

/** Runs one seed and prints its log. Returns whether it passed. */
export async function runCallsVerbose(seed: number, log: (line: string) => void): Promise<boolean> {
  const servers = new SharedServers()
  try {
    console.log(summary(await runCallsSeed(seed, servers, { log })))
    return true
  } catch (error) {
    if (!(error instanceof CallsSeedFailed)) throw error
    console.log(error.message)
    return false
  } finally {
    await servers.close()
  }
}

/** Runs a range of seeds. Returns whether all passed. */
export async function runCallsSeeds(
  plan: Omit<WorkerPlan<CallsRun>, 'onVerdict' | 'program'>,
  { quiet }: { readonly quiet: boolean },
): Promise<boolean> {
  const events = noCallsEvents()
  const failed: number[] = []
  const sums = { simulatedMs: 0, calls: 0, grants: 0 }
  await runSeeds<CallsRun>({
    ...plan,
    program: 'test/search/sim/calls/worker-thread.ts',
    onVerdict: (verdict) => {
      if (verdict.kind === 'failed') {
        failed.push(verdict.seed)
        console.log(verdict.message)
        return
      }
      const { result } = verdict
      sums.simulatedMs += result.simulatedMs
      sums.calls += result.calls
      sums.grants += result.grants
      for (const kind of callsEventKinds) events[kind] += result.events[kind]
      if (!quiet) console.log(summary(result))
    },
  })
  const hours = (sums.simulatedMs / 3_600_000).toFixed(2)
  console.log(
    `${plan.count} seeds: ${hours} h simulated, ${sums.calls} calls, ${sums.grants} grants, ${failed.length} failed`,
  )
  console.log(callsEventKinds.map((kind) => `${events[kind]} ${kind}`).join(', '))
  if (failed.length > 0) console.log(`failed: ${failed.join(' ')}`)
  return failed.length === 0
}

function summary({ seed, simulatedMs, calls, grants, trace }: CallsRun): string {
  return `seed ${seed}: ${(simulatedMs / 1000).toFixed(1)} s, ${calls} calls, ${grants} grants, trace ${trace}`
}
