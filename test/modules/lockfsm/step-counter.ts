// A child process that plays large tables and counts the steps of `apply` with the counters of V8's block coverage. The
// lock table therefore needs no hook, and the counts do not depend on the machine. The counters see every loop and
// callback, but not the inside of a built-in function such as `splice`.
import { Session } from 'node:inspector'
import { asClusterTime } from '../../../src/base/ids.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import type { Plan } from './large-tables.ts'

export interface CountedEntry {
  readonly time: number
  /** For each function that ran, how often its busiest block was executed. */
  readonly steps: ReadonlyMap<string, number>
  /** The steps that a function may take in this entry for the scans that are outside the budget. */
  readonly exemptSteps: number
}

const phaseWorkMax = 4

const inspector = new Session()
inspector.connect()
inspector.post('Profiler.enable')
inspector.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })

// Only code that is compiled from now on has counters.
const { apply } = await import('../../../src/lockfsm/apply.ts')
const { play } = await import('./large-tables.ts')
const { Table } = await import('./table.ts')

/** Checks no invariants, because they scan the whole table. */
class UncheckedTable extends Table {
  lastCommands: readonly NumberedCommand[] = []

  override entry(time: number | null, commands: readonly NumberedCommand[]) {
    this.lastCommands = commands
    return apply(this.state, { time: asClusterTime(time ?? this.state.time), commands })
  }

  /** The rest of a backlog is not counted, and is worked off faster with a large budget. */
  override at(time: number) {
    Object.assign(this.state.limits, { phaseWorkMax: 500 })
    const outcomes = super.at(time)
    Object.assign(this.state.limits, { phaseWorkMax })
    return outcomes
  }
}

process.on('message', ({ plan, scale }: { plan: Plan; scale: number }) => {
  const table = new UncheckedTable({ phaseWorkMax })
  const entries: CountedEntry[] = []
  play(table, plan, scale, (applyEntry) => {
    const exemptStepsAfter = watchExemptScans(table.state)
    takeSteps()
    applyEntry()
    entries.push({ time: table.state.time, steps: takeSteps(), exemptSteps: exemptStepsAfter(table.lastCommands) })
  })
  process.send?.(entries)
})

/** Returns the steps since the last call. A session with its own thread responds synchronously. */
function takeSteps(): ReadonlyMap<string, number> {
  const steps = new Map<string, number>()
  inspector.post('Profiler.takePreciseCoverage', (error, coverage) => {
    if (error !== null) throw error
    for (const { url, functions } of coverage.result) {
      const file = /\/src\/lockfsm\/(.*)/.exec(url)?.[1]
      if (file === undefined) continue
      for (const { functionName, ranges } of functions)
        steps.set(`${file}@${ranges[0]?.startOffset} ${functionName}`, Math.max(...ranges.map(({ count }) => count)))
    }
  })
  return steps
}

/**
 * The scans that run at most a few times in an entry, and have a fixed cap instead of a budget (DESIGN 12). Each gets
 * an allowance only in the entries that need it. A factor covers the binary searches or the hashing for each record.
 */
function watchExemptScans(state: LockState): (commands: readonly NumberedCommand[]) => number {
  const { pauses, quarantinedScopes, held, waiting } = state
  const { count: awaited, ready } = state.multiLockWaits
  const backoffs = state.jobs.backoffs.size
  const cleanups = state.cleanups.size
  return (commands) => {
    const count = (...kinds: string[]): number => commands.filter(({ command }) => kinds.includes(command.kind)).length
    const hasNewScopes = state.pauses !== pauses || state.quarantinedScopes !== quarantinedScopes
    // The passing of time can end scopes too.
    const scopeChanges = hasNewScopes ? 1 + count('pause', 'resume', 'shortenQuarantine') : 0
    const scans = [
      64 * scopeChanges * (pauses.length + quarantinedScopes.length + awaited),
      ready > 0 ? 2 * awaited : 0,
      64 * Math.max(0, backoffs - state.jobs.backoffs.size),
      cleanups > 0 || count('closeSession') > 0 ? 2 * (waiting + held) + 64 * awaited : 0,
      2 * count('breakLock') * held,
    ]
    return scans.reduce((sum, steps) => sum + steps)
  }
}
