// The record of what ran, as the work itself saw it. All replicas append to one file, so its order needs no clock.
//
// A line is `REPLICA EVENT SUBJECT`. A run is `started`, and lasts while the file `hold` exists. It is then `finished`,
// or earlier `interrupted`, and returns normally in both cases. The work of a partition records `took`, and `left` a
// moment after it was told to stop, so that an early handover shows as an overlap.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'
import { until } from '../support/processes/process-cluster.ts'

export const workDirectory = join(root, 'test/drill/work')

interface Entry {
  readonly replica: string
  readonly event: string
  readonly subject: string
}

export class Ledger {
  readonly directory: string

  /** Copies the work into the directory, which must be the replicas' working directory. */
  constructor(directory: string) {
    this.directory = directory
    cpSync(workDirectory, directory, { recursive: true })
    writeFileSync(join(directory, 'ledger'), '')
  }

  holdRuns(): void {
    writeFileSync(join(this.directory, 'hold'), '')
  }

  letRunsFinish(): void {
    rmSync(join(this.directory, 'hold'))
  }

  /** The events of all runs, such as `started 2026-12-24T02:30:00Z`. */
  runs(): readonly string[] {
    return this.#entries()
      .filter(({ event }) => event !== 'took' && event !== 'left')
      .map(({ event, subject }) => `${event} ${subject}`)
  }

  /** Waits for an event of the run, and returns the name of the replica that recorded it. */
  awaitRun(event: 'started' | 'finished' | 'interrupted', run: string): Promise<string> {
    const find = () => this.#entries().find((entry) => entry.event === event && entry.subject === run)
    return until(`run ${run} is ${event}`, async () => find()?.replica ?? null, 100)
  }

  /** The replica of each running partition, and each case of two replicas on one partition. */
  partitions(): { readonly owners: ReadonlyMap<string, string>; readonly overlaps: readonly string[] } {
    const owners = new Map<string, string>()
    const overlaps: string[] = []
    for (const { replica, event, subject } of this.#entries()) {
      const owner = owners.get(subject)
      if (event === 'left' && owner === replica) owners.delete(subject)
      if (event !== 'took') continue
      if (owner !== undefined) overlaps.push(`${replica} took partition ${subject} before ${owner} left it`)
      owners.set(subject, replica)
    }
    return { owners, overlaps }
  }

  #entries(): readonly Entry[] {
    const text = readFileSync(join(this.directory, 'ledger'), 'utf8')
    const lines = [...text.matchAll(/^(\S+) (\S+) (\S+)\n/gm)]
    return lines.map(([, replica = '', event = '', subject = '']) => ({ replica, event, subject }))
  }
}

/** The events of runs that were each executed once and to their end. */
export function executedOnce(...runs: readonly string[]): readonly string[] {
  return runs.flatMap((run) => [`started ${run}`, `finished ${run}`])
}
