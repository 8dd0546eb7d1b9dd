// How an operation is declared. The service (service.ts) enforces everything that a declaration states.
import type { RandomBytes } from '../../access/access-keys.ts'
import type { Static, TSchema } from 'typebox'
import type { ErrorCode } from '../../api/errors.ts'
import type { NoQuery } from '../../api/fields.ts'
import type { FinalResult, UnstampedCommand } from '../../node/commands/submission.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import type { Log } from '../../telemetry/log.ts'
import type { Metrics } from '../../telemetry/metrics.ts'
import type { AuthContext, Authorizer, Caller } from '../auth/authorizer.ts'
import type { IdentityEditor } from '../auth/identity-editor.ts'
import type { Requirement } from '../auth/permissions.ts'
import type { Quotas } from '../auth/quotas.ts'
import type { After, Reauthorizer } from '../auth/reauthorizer.ts'
import type { NeedsBarrier } from '../core/barrier.ts'
import type { Reads } from '../core/reads.ts'
import type { Read, View } from '../core/reads.ts'
import type { Input, Responder, Result, Status } from '../core/responder.ts'
import type { WithRole } from '../core/roles.ts'
import type { TimeSlice } from '../core/time-slice.ts'
import type { InputSchemas } from '../core/validation.ts'
import type { LimitMonitor } from '../limits/limit-monitor.ts'
import type { GroupCache } from '../workers/group-cache.ts'
import type { CronEvaluator } from '../workers/next-run.ts'

/** The parts of the service layer that the handlers of API operations can use. */
export interface Backend {
  readonly node: ServedNode
  readonly log: Log
  readonly metrics: Metrics
  readonly authorizer: Authorizer
  /** Null unless permissions are enforced. */
  readonly reauthorizer: Reauthorizer | null
  readonly identityEditor: IdentityEditor
  readonly quotas: Quotas
  readonly limits: LimitMonitor
  readonly reads: Reads
  readonly slice: TimeSlice
  readonly after: After
  readonly cron: CronEvaluator
  readonly groups: GroupCache
  /** The sessions for which a heartbeat is planning, or waits for its commands. */
  readonly planningSessions: Set<string>
  /** Milliseconds since 1970. It dates the runs of jobs and access keys, and decides nothing about locks. */
  readonly wallClock: () => number
  /** The source of new access keys, if it is not the operating system. */
  readonly randomBytes: RandomBytes | undefined
  run(operation: Operation, caller: Caller, input: Input, responder: Responder): void
}

/** A call that has been validated and authorized. */
export interface Call<Params = unknown, Query = unknown, Body = unknown> extends Input<Params, Query, Body> {
  /** Whether the lock table has everything that was committed before the call arrived (core/barrier.ts). */
  readonly isPastBarrier: boolean
  readonly auth: AuthContext
  readonly backend: Backend
}

interface Common<C> extends WithRole {
  /** The operation id in the OpenAPI document and the audit log. */
  readonly name: string
  readonly summary: string
  /** The label of the operation in metrics. */
  readonly metric?: string
  /** The permission that a caller needs, or null if the operation is public. */
  readonly requires: Requirement<Omit<C, 'isPastBarrier' | 'auth' | 'backend'>> | null
  readonly responses: Readonly<Partial<Record<Status, TSchema>>>
  /** Its own error codes, besides those that all operations of its kind have. */
  readonly errors?: readonly ErrorCode[]
}

/** Changes the lock table through the log. */
export interface CommandOperation<C = Call> extends Common<C> {
  readonly metric: string
  /** Must have no side effects. Throws InvalidRequest if fields contradict each other. */
  readonly command: (call: C) => UnstampedCommand | NeedsBarrier
  /** Default: `resultOf`. */
  readonly result?: (outcome: FinalResult, call: C) => Result
}

/** Reads the lock table. */
export interface ReadOperation<C = Call> extends Common<C>, Partial<Pick<Read, 'isLong'>> {
  readonly metric: string
  /** Returns the view to run once the lock table may be read. Throws InvalidRequest if fields contradict each other. */
  readonly view: (call: C, responder: Responder) => View
}

/** Consists of calls to other operations (relay.ts). */
export interface CompositeOperation<C = Call> extends Common<C> {
  readonly metric: string
  /** Resolves with the body of the response, or rejects with a ProblemError. */
  readonly compose: (call: C, responder: Pick<Responder, 'isOpen'>) => Promise<object>
}

/** `index` is the log index that the result reflects. Default: the index that this node has applied. */
export type Done = (result: Result, index?: number) => void

type StreamOpener = Pick<Responder, 'isOpen' | 'whenGone' | 'openNotices'>

/** Inspects or administers the node or the cluster. */
export interface AdminOperation<C = Call> extends Common<C> {
  /** Calls `done` with the result, unless it opens a stream with `responder`. */
  readonly run: (call: C, done: Done, responder: StreamOpener) => void | Promise<void>
}

export type Operation = InputSchemas & (CommandOperation | ReadOperation | CompositeOperation | AdminOperation)

type None = typeof NoQuery
type CallOf<P extends TSchema, Q extends TSchema, B extends TSchema> = NoInfer<Call<Static<P>, Static<Q>, Static<B>>>

/** Gives the functions of an operation the types of its schemas. That is sound because the service validates first. */
export function operation<P extends TSchema = None, Q extends TSchema = None, B extends TSchema = None>(
  declaration: { readonly params?: P; readonly query?: Q; readonly body?: B } & (
    | CommandOperation<CallOf<P, Q, B>>
    | ReadOperation<CallOf<P, Q, B>>
    | CompositeOperation<CallOf<P, Q, B>>
    | AdminOperation<CallOf<P, Q, B>>
  ),
): Operation {
  return declaration as Operation
}
