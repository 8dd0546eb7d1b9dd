// Records the history of every run of a job as its clients see it, as recorder.ts does for locks.
import { linearize } from './checker.ts'
import type { Operation } from './checker.ts'
import { runModel } from './run-model.ts'
import type { RunAction } from './run-model.ts'

/** Identifies a job run. All clients that request the run must use the same `maxAttempts`. */
export interface RunId {
  readonly lock: string
  readonly run: string
  readonly maxAttempts: number
}

/** An operation that may take effect at any time until one of these methods is called. Only the first call counts. */
export interface PendingCall {
  answered(action?: RunAction): void
  hadNoEffect(): void
}

export class RunRecorder {
  readonly #now: () => number
  readonly #runs = new Map<string, { readonly maxAttempts: number; readonly operations: Set<Operation<RunAction>> }>()

  constructor(now: () => number) {
    this.#now = now
  }

  call({ lock, run, maxAttempts }: RunId, action: RunAction, calledAt = this.#now()): PendingCall {
    const name = nameOf({ lock, run })
    const operations = this.#runs.get(name)?.operations ?? new Set()
    this.#runs.set(name, { maxAttempts, operations })
    const open = { action, calledAt, returnedAt: Infinity }
    operations.add(open)
    return {
      answered: (answer = action) => {
        if (operations.delete(open)) operations.add({ action: answer, calledAt, returnedAt: this.#now() })
      },
      hadNoEffect: () => void operations.delete(open),
    }
  }

  /** Records that the cluster evicts the run at this moment. The caller must have checked that it may. */
  evicted(run: Omit<RunId, 'maxAttempts'>): void {
    const now = this.#now()
    this.#runs.get(nameOf(run))?.operations.add({ action: { kind: 'evict' }, calledAt: now, returnedAt: now })
  }

  /** Describes the runs that are not linearizable. Their histories are short, so the search always finishes. */
  broken(): readonly string[] {
    return [...this.#runs].flatMap(([name, { maxAttempts, operations }]) => {
      if (linearize([...operations], runModel(maxAttempts)).kind === 'linearizable') return []
      const lines = [...operations].map(
        (each) => `  ${each.calledAt}..${each.returnedAt} ${JSON.stringify(each.action)}`,
      )
      return [[`no order explains the history of ${name}:`, ...lines].join('\n')]
    })
  }
}

function nameOf({ lock, run }: Omit<RunId, 'maxAttempts'>): string {
  return `run ${run} of ${lock}`
}
