// The parameters of a simulated cluster, its clients and its faults. scenario.ts draws them from a seed.
import type { CompactionOptions } from '../../../../src/node/checkpoints/compaction.ts'
import type { NetworkFaults } from '../machines/link.ts'
import type { FaultKind } from './fault-kinds.ts'
import type { Habits } from './habits.ts'

/** The parameters from which the clients draw each of their choices. Times are in milliseconds. */
export interface ClientBehavior {
  /** Concurrent tasks of one client, which share its session. */
  readonly tasks: number
  readonly thinkMs: number
  readonly holdMs: number
  readonly waitMs: readonly number[]
  readonly ttlMs: readonly [number, number]
  /** The probability that a job reads instead of acquiring a lock. */
  readonly reads: number
  /** The probability that a request has a session. */
  readonly withSession: number
  /** The probability that a request or a renewal is sent twice at once. */
  readonly duplicateChance: number
  /** The probability that a client that gives up does not cancel its request. */
  readonly abandonChance: number
  /** Client timeouts for calls that should return immediately. */
  readonly timeoutMs: readonly number[]
  /** The longest cooldown, pause or hesitation, and the longest time after which a request is sent again. */
  readonly delayMaxMs: number
  readonly retryMaxMs: number
  readonly habits: Habits
}

export interface Scenario {
  readonly members: 1 | 3 | 5
  /** With membership changes: how many machines take no part in the bootstrap, and wait to be added. */
  readonly spares?: number
  readonly clients: number
  readonly locks: number
  readonly style: ClientBehavior
  /** For how long faults occur, and the mean pause between them. */
  readonly faultsMs: number
  readonly faultPauseMs: number
  readonly faults: readonly FaultKind[]
  /** The mean duration of partitions and pauses. */
  readonly faultMs: number
  /** The mean time until the operator restarts a process. Default: 2500. */
  readonly restartMs?: number
  readonly network: NetworkFaults
  /** Payload bytes of one append. If small, a follower gets the entries of a term one by one. */
  readonly appendBytesMax: number
  /** When checkpoints are made, and how much of the log before them is kept. */
  readonly compaction: CompactionOptions
  readonly writeMs: readonly [number, number]
  /**
   * `good`: clock rates are within 1/1000 of real time, as S5 requires. `wild`: drift is unbounded, and S5 is not
   * checked.
   */
  readonly clocks: 'good' | 'wild'
  readonly stallChance: number
  readonly stallMsMax: number
  /** The probabilities that a response, or the notice of a client's disconnect, is delayed by up to 10 s. */
  readonly slowResponseChance: number
  readonly slowHangUpChance: number
  /** The number of processes that crash during their first steps of the bootstrap. */
  readonly bootstrapCrashes: number
  /** The number of disks that are replaced with empty ones during the bootstrap. */
  readonly bootstrapWipes: number
  /** Whether links are cut and reset during the bootstrap. */
  readonly bootstrapNetworkFaults: boolean
  /** How many clusters are restored from backups after this one is lost, each after the previous one was lost. */
  readonly restores: number
  /**
   * The lock table's work budget per phase of an entry. Simulated tables are small, so only a tiny one causes backlogs.
   */
  readonly phaseWorkMax?: number
  /** The run ends soon after its faults, without the checks of the recovery, which take as long as the rest. */
  readonly skipsRecovery?: boolean
  /** Clients have no identities, and every outcome is compared with the reference model of the lock table. */
  readonly isModeled?: boolean
  /** Services watch their event loops for stalls, and the commands of operators are checked against their calls. */
  readonly checksOperatorCalls?: boolean
  /**
   * Turns off the simulator's checks, for a script that judges its clients' calls itself. An assertion that fails in a node
   * then ends only that process, as it does in production.
   */
  readonly skipsChecks?: boolean
}
