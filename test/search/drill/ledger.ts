// The working directory of an application: the record of what ran, as the work itself saw it, and the files that control
// that work. All replicas append to one file, so its order needs no clock, and a rollback removes nothing from it.
//
// A line is `REPLICA EVENT INVOICE LOCK TOKEN TIME`. A piece of work is `started`, and bills one invoice, which for a run
// has the run's name. It records `waiting` again and again while its transaction waits for the price service, and ends as
// `finished` or `failed`. Before its transaction, a run lasts while the file `hold` exists. If it is `interrupted` there,
// it returns normally. Python also records when it has `collected` its garbage.
//
// While the file `stall-REPLICA` exists, that replica's work is `stalled` before its transaction. Such work then ignores
// every stop, like a holder that resumes before its client has noticed the loss. Work records `rejected` before `failed`
// if the guard has rejected its token.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { until } from '../../support/processes/process-cluster.ts'

export const workDirectory = join(root, 'test/search/drill/work')

/** A price normally takes 0.3 s. Work can be interrupted while the service is `slow`, but not while it is `stuck`. */
export type PriceState = 'normal' | 'slow' | 'stuck' | 'failing'

export class Ledger {
  readonly directory: string

  /** Copies the work and these files into the directory, which must be the replicas' working directory. */
  constructor(directory: string, files: Readonly<Record<string, string>> = {}) {
    this.directory = directory
    cpSync(workDirectory, directory, { recursive: true })
    for (const [file, text] of Object.entries({ ledger: '', ...files })) {
      mkdirSync(dirname(join(directory, file)), { recursive: true })
      writeFileSync(join(directory, file), text)
    }
  }

  holdRuns(): void {
    writeFileSync(join(this.directory, 'hold'), '')
  }

  letRunsFinish(): void {
    rmSync(join(this.directory, 'hold'))
  }

  stallWork(replica: string): void {
    writeFileSync(join(this.directory, `stall-${replica}`), '')
  }

  resumeWork(replica: string): void {
    rmSync(join(this.directory, `stall-${replica}`))
  }

  /** Keeps the price service in a state during an action. */
  async whilePrices(state: PriceState, action: () => Promise<void>): Promise<void> {
    writeFileSync(join(this.directory, state), '')
    try {
      await action()
    } finally {
      rmSync(join(this.directory, state))
    }
  }

  lines(): readonly string[] {
    return readFileSync(join(this.directory, 'ledger'), 'utf8').split('\n').slice(0, -1)
  }

  /** The starts and ends of all runs, such as `started 2026-12-24T02:30:00Z`. */
  runs(): readonly string[] {
    return this.lines().flatMap((line) => /\b(?!waiting)[a-z]+ [\d-]+T[\d:]+Z/.exec(line)?.[0] ?? [])
  }

  /** Waits for an event of the run, and returns the name of the replica that recorded it. */
  awaitRun(event: 'started' | 'finished' | 'interrupted', run: string): Promise<string> {
    const find = () => this.lines().find((line) => line.includes(` ${event} ${run} `))
    return until(`run ${run} is ${event}`, async () => find()?.split(' ')[0] ?? null, 100)
  }
}

/** The events of runs that were each executed once and to their end. */
export function executedOnce(...runs: readonly string[]): readonly string[] {
  return runs.flatMap((run) => [`started ${run}`, `finished ${run}`])
}
