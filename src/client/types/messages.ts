// The messages that the client publishes on its diagnostics channels (docs/guides/instrumentation.md).
import type { Mode } from '../../base/enums.ts'
import type { HoldfastError } from './errors.ts'
import type { HeldRun } from './status.ts'

/** The fields that the messages of all tracing channels have. */
export interface TraceMessage {
  /** A subscriber of `start` may add a function that calls `run` once and passes on its result, to set a tracer's context. */
  readonly wrappers: (<Result>(run: () => Promise<Result>) => Promise<Result>)[]
  /** The reason why the operation failed. It is set from the `error` event on. */
  readonly error?: unknown
}

/** The message of the tracing channel `holdfast:acquire`, which covers the wait for a lock. */
export interface AcquireMessage extends TraceMessage {
  /** The name of the lock, or the names of a multi-lock. */
  readonly locks: readonly string[]
}

/** The message of the tracing channel `holdfast:work`, which covers the work under a lock and the release. */
export interface WorkMessage extends TraceMessage {
  /** The name of the lock, or the names of a multi-lock. */
  readonly locks: readonly string[]
  /** The fencing token of each lock. */
  readonly tokens: readonly number[]
}

/** The message of the tracing channel `holdfast:job`, which covers one attempt of `once` or `schedule`. */
export interface JobMessage extends TraceMessage {
  readonly job: string
  readonly token: number
  readonly run: HeldRun
}

/** The message of the tracing channel `holdfast:partition`, which covers a partition's stay on this worker. */
export interface PartitionMessage extends TraceMessage {
  readonly group: string
  readonly partition: number | string
  readonly token: number
}

/** The message of the channel `holdfast:grant`. */
export interface GrantMessage {
  readonly lock: string
  readonly token: number
  /** The mode in which the lock was granted. */
  readonly mode: Mode
  /** The time from the start of the acquire until the grant, including retries. */
  readonly waitedMs: number
}

/** The message of the channel `holdfast:release`. */
export interface ReleaseMessage extends GrantMessage {
  /** The time since the grant. */
  readonly heldMs: number
}

/** The message of the channel `holdfast:loss`. */
export interface LossMessage extends ReleaseMessage {
  readonly error: HoldfastError
}
