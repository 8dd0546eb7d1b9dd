// The API as simulated clients see it: a request names an operation of the service, and a response is classified by its
// status or error code, as the documentation tells every client to do.
import type { ProblemDetails } from '../../../../src/api/problem.ts'
import type { LockName, Sequence, SessionId, Token } from '../../../../src/base/ids.ts'
import type * as outcome from '../../../../src/lockfsm/state/outcome.ts'
import type { Result } from '../../../../src/service/core/responder.ts'
import * as table from '../../../../src/service/operations/index.ts'

export const operations = { ...table }

export type OperationName = keyof typeof operations

export interface ApiRequest<Name extends OperationName = OperationName> {
  readonly operation: Name
  readonly params?: Readonly<Record<string, string>>
  readonly query?: Readonly<Record<string, string | undefined>>
  readonly body?: Readonly<Record<string, unknown>>
  readonly idempotencyKey?: string
}

export type Renewal = Exclude<outcome.SessionRenewed, { readonly rejection: string }>

/** The response bodies that clients read. The schemas in `src/api` lack the branded ids. */
interface Bodies {
  acquireLock: outcome.GrantResult
  acquireLocks: { readonly locks: readonly outcome.GrantResult[]; readonly validForMs: number }
  renewLock: outcome.GrantRenewed
  downgradeLock: outcome.DowngradeResult
  cancelRequest: outcome.RequestCancelled
  releaseLock: Omit<outcome.ReleaseResult, 'kind'>
  releaseLocks: Omit<outcome.ReleaseAllResult, 'kind'>
  openSession: outcome.SessionOpened
  renewSession: Renewal
  renewSessions: { readonly renewed: readonly Renewal[] }
  listLocks: { readonly locks: readonly (Bodies['readLock'] & { readonly lock: LockName })[] }
  listSessions: { readonly sessions: readonly { readonly session: SessionId }[] }
  checkToken: { readonly valid: boolean }
  readLock: {
    readonly holders: readonly {
      readonly token: Token
      readonly session: SessionId | null
      readonly sequence: Sequence
      readonly metadata: { readonly revision?: number } | null
    }[]
    readonly unclaimedCount?: number
    readonly queueLength: number
  }
}

/** `index` is the log index that the response reflects. */
export type ApiResponse<Name extends OperationName = OperationName> =
  | { readonly kind: 'ok'; readonly body: Name extends keyof Bodies ? Bodies[Name] : unknown; readonly index: number }
  | { readonly kind: 'waiting'; readonly body: outcome.StillWaiting; readonly index: number }
  /** The lock table rejected the request. */
  | { readonly kind: 'rejected'; readonly problem: ProblemDetails; readonly index: number }
  /** The call had no effect and never will. */
  | { readonly kind: 'notDone'; readonly problem: ProblemDetails }
  /** The call may or may not take effect. `broken`: the connection was refused, was reset or timed out. */
  | { readonly kind: 'unknown' | 'broken' }

export function classify(result: Result, index: number | null): ApiResponse {
  if ('status' in result)
    return { kind: result.status === 'waiting' ? 'waiting' : 'ok', body: result.body, index } as ApiResponse
  const { problem } = result
  // A wait that ends because its key was revoked has already been queued.
  if (problem.code === 'outcome_unknown' || problem.code === 'unauthenticated') return { kind: 'unknown' }
  const isNotDone = index === null || problem.code === 'no_leader' || problem.code === 'overloaded'
  return isNotDone ? { kind: 'notDone', problem } : { kind: 'rejected', problem, index }
}

/** Whether the result must be linearizable: that of a command, or of a read that does not ask for a stale one (S6). */
export function isLinearizable({ operation: name, query }: ApiRequest): boolean {
  const operation = operations[name]
  const hasConsistency = 'consistency' in Object(Object(operation.query).properties)
  const isRead = 'view' in operation || hasConsistency
  return 'command' in operation || (isRead && query?.['consistency'] !== 'stale')
}

/** Whether a read has failed with an error that describes the lock table, such as `not_found`. */
export function isReadError({ operation: name }: ApiRequest, result: Result): boolean {
  const operation = operations[name]
  return !('command' in operation) && 'problem' in result && operation.errors?.includes(result.problem.code) === true
}

/** Whether the lock table has decided the call, so that a retry is pointless. */
export function isDecided<Response extends ApiResponse>(
  response: Response,
): response is Extract<Response, { readonly kind: 'ok' | 'rejected' }> {
  return response.kind === 'ok' || response.kind === 'rejected'
}

/** The unique tag of an attempt to acquire a lock or open a session, by which the checks find it in the log. */
export function tagOf({ body }: ApiRequest): string | null {
  const tag = body?.['owner'] ?? body?.['name']
  return typeof tag === 'string' ? tag : null
}
