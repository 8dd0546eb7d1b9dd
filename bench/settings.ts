// The command-line options of `npm run bench`, as every benchmark receives them. main.ts describes them.
import type { Build } from './builds.ts'

export interface Settings {
  /** This checkout, followed by those that `--build` names. */
  readonly builds: readonly Build[]
  readonly rounds: number
  /** The duration of one load in one round. */
  readonly loadSeconds: number
  /** How long the clusters run before their idle CPU is measured. */
  readonly idleWarmUpSeconds: number
  readonly locks: number
  readonly sessions: number
  /** The client processes of each library in the fleet. */
  readonly processes: number
  /** Where a filled cluster is kept for later runs; null for a temporary directory. */
  readonly keptDirectory: string | null
  readonly minutes: number
  /** Scenarios per second in the soak test. */
  readonly rate: number
  readonly trials: number
  /** The cluster version whose rules are measured. */
  readonly version: number
  /** How many of a profile's functions are printed. */
  readonly listed: number
  /** Whether `--only` selects the load with this name. */
  readonly isWanted: (load: string) => boolean
}
