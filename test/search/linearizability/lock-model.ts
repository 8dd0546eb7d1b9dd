// The sequential model of one lock with fencing tokens (S1, S2, S6). The lock can have several holders if all use
// shared mode, or if it is a semaphore with enough permits. The outcome of a call may be unknown: a grant whose
// response was lost has an unknown token until a read reveals it.
import type { LockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import type { Model, Operation, Verdict } from './checker.ts'
import { linearize } from './checker.ts'

/** The mode in which a client holds or requests a lock: exclusive, shared, or with semaphore permits. */
export type HoldMode = Pick<LockOptions, 'mode' | 'permits' | 'limit'>

export const exclusive: HoldMode = { mode: 'exclusive', permits: 0, limit: 0 }
export const shared: HoldMode = { mode: 'shared', permits: 0, limit: 0 }

export type LockAction =
  /**
   * `token` is the granted token, `refused` if the lock was still held when the wait ended, or null without a response.
   * Only a request that is canceled needs a `requestId`.
   */
  | {
      readonly kind: 'acquire'
      readonly token: number | 'refused' | null
      readonly share?: HoldMode
      readonly requestId?: string
    }
  /** The request releases the lock if it holds it, and is never granted afterwards. */
  | { readonly kind: 'cancel'; readonly requestId: string }
  | { readonly kind: 'release'; readonly token: number; readonly result: 'released' | 'stale' | null }
  /** An exclusive holder switches to shared mode. */
  | { readonly kind: 'downgrade'; readonly token: number; readonly result: 'shared' | 'stale' | null }
  /** A holder sets its value to the given revision. `outdated` means that it already has a later revision. */
  | {
      readonly kind: 'proclaim'
      readonly token: number
      readonly revision: number
      readonly result: 'done' | 'outdated' | 'stale' | null
    }
  /** A read returned this revision as the value of the holder with this token. */
  | { readonly kind: 'readValue'; readonly token: number; readonly revision: number }
  /** The grant ended without a release: it expired, or no client claimed it. */
  | { readonly kind: 'end'; readonly token: number }
  /** The grant of an acquire that got no response ended, for any reason. */
  | { readonly kind: 'endUntold' }
  /** An acquire was rejected because of the state of its job run (run-model.ts), regardless of the lock's holders. */
  | { readonly kind: 'noRun' }
  /** An operator paused the lock. Redis clients then see it as held, but a read shows no holder. */
  | { readonly kind: 'pause' }
  | { readonly kind: 'check'; readonly token: number; readonly result: boolean }
  /** The token of one of the holders; null if there is none. */
  | { readonly kind: 'read'; readonly result: number | null }

export type LockOperation = Operation<LockAction>

interface Holder {
  /** Null if no client has seen it yet. */
  readonly token: number | null
  /**
   * An exclusive lower bound of the holder's token. It is 0 for shared and semaphore holders, where no bound is known.
   */
  readonly above: number
  readonly share: HoldMode
  readonly requestId: string | undefined
  /** The holder's acquire got no response, so its grant may end at any time. */
  readonly mayEndAnytime: boolean
  /** The revision of the holder's value; absent until it proclaims one. */
  readonly revision?: number
}

interface LockModelState {
  readonly holders: readonly Holder[]
  /** The greatest token that is known to have been granted. */
  readonly greatest: number
  /** The IDs of the canceled requests. A node forgets them after a minute, so a history must not retry one later. */
  readonly canceled: ReadonlySet<string>
  /** The lock has no holder, and may be paused. No client learns when a pause ends, so only the next grant ends it. */
  readonly mayBePaused?: true
}

export const lockModel: Model<LockModelState, LockAction> = {
  initial: { holders: [], greatest: 0, canceled: new Set() },
  step(state, action) {
    const { holders } = state
    switch (action.kind) {
      case 'acquire':
        return acquire(state, action)
      case 'cancel':
        return cancel(state, action.requestId)
      case 'release':
        return action.result === 'stale' ? unlessHeld(state, action.token) : without(state, action.token)
      case 'downgrade':
        return action.result === 'stale' ? unlessHeld(state, action.token) : downgrade(state, action.token)
      case 'proclaim':
        return action.result === 'stale' ? unlessHeld(state, action.token) : proclaim(state, action)
      case 'readValue':
        return holders.some(({ token, revision = 0 }) => token === action.token && revision === action.revision)
          ? [state]
          : []
      case 'end':
        return without(state, action.token)
      case 'endUntold':
        return holders.flatMap((holder, place) =>
          holder.mayEndAnytime ? [{ ...state, holders: holders.toSpliced(place, 1) }] : [],
        )
      case 'noRun':
        return [state]
      case 'pause':
        return holders.length === 0 && state.mayBePaused !== true ? [{ ...state, mayBePaused: true }] : []
      case 'check':
        return action.result ? observeHolder(state, action.token) : unlessHeld(state, action.token)
      case 'read':
        if (action.result === null) return holders.length === 0 ? [state] : []
        return observeHolder(state, action.result)
    }
  },
  // Every mutation returns a new state object, while rejections and reads return the same object.
  isRead: () => true,
  // The key omits `canceled`, which follows from the linearized operations. The search compares those too.
  keyOf: ({ holders, greatest, mayBePaused }) =>
    [
      greatest,
      mayBePaused,
      ...holders
        .map(
          ({ token, above, share, mayEndAnytime: isLoose, revision, requestId }) =>
            `${token ?? `>${above}`} ${share.mode} ${share.permits} ${isLoose} ${revision} ${requestId}`,
        )
        .sort(),
    ].join(),
}

/**
 * A holder with an unknown token matters only when a read sees it or an acquire is rejected because of it. The model
 * allows one such holder at a time, or the search would try every subset of them.
 */
function acquire(
  state: LockModelState,
  { token, share = exclusive, requestId }: Extract<LockAction, { kind: 'acquire' }>,
): readonly LockModelState[] {
  const { holders, greatest, canceled } = state
  // Any holder justifies a rejection: even a compatible request is rejected if a waiter is queued before it.
  if (token === 'refused') return holders.length > 0 || state.mayBePaused === true ? [state] : []
  if (requestId !== undefined && canceled.has(requestId)) return []
  if (
    !isCompatible(
      share,
      holders.map((holder) => holder.share),
    )
  )
    return []
  const isLoose = token === null
  if (isLoose ? holders.some((holder) => holder.token === null) : token <= greatest) return []
  const above = share.mode === 'exclusive' ? greatest : 0
  const holder = { token, above, share, requestId, mayEndAnytime: isLoose }
  return [{ holders: [...holders, holder], greatest: token ?? greatest, canceled }]
}

function cancel(state: LockModelState, requestId: string): readonly LockModelState[] {
  const holders = state.holders.filter((holder) => holder.requestId !== requestId)
  const canceled = new Set(state.canceled).add(requestId)
  return [{ ...state, holders, canceled }]
}

/** Whether a request in the given mode can hold the lock together with the other holders. */
export function isCompatible({ mode, permits, limit }: HoldMode, others: readonly HoldMode[]): boolean {
  if (others.length === 0) return true
  if (mode === 'exclusive' || others.some((other) => other.mode !== mode)) return false
  return mode === 'shared' || others.reduce((sum, other) => sum + other.permits, permits) <= limit
}

/** Removes the holder with this token. Returns no state if there is no such holder. */
function without(state: LockModelState, token: number): readonly LockModelState[] {
  const { holders } = state
  const left = holders.filter((holder) => holder.token !== token)
  return left.length === holders.length ? [] : [{ ...state, holders: left }]
}

function unlessHeld(state: LockModelState, token: number): readonly LockModelState[] {
  return state.holders.some((holder) => holder.token === token) ? [] : [state]
}

function downgrade(state: LockModelState, token: number): readonly LockModelState[] {
  const { holders } = state
  if (!holders.some((holder) => holder.token === token && holder.share.mode !== 'permits')) return []
  return [
    { ...state, holders: holders.map((holder) => (holder.token === token ? { ...holder, share: shared } : holder)) },
  ]
}

function proclaim(
  state: LockModelState,
  { token, revision, result }: Extract<LockAction, { kind: 'proclaim' }>,
): readonly LockModelState[] {
  const holder = state.holders.find((each) => each.token === token)
  if (holder === undefined) return []
  if (revision < (holder.revision ?? 0)) return result === 'outdated' ? [state] : []
  if (result === 'outdated') return []
  return [{ ...state, holders: state.holders.map((each) => (each === holder ? { ...holder, revision } : each)) }]
}

/** A client observed that `token` holds the lock. This may reveal the token of a holder whose token was unknown. */
function observeHolder(state: LockModelState, token: number): readonly LockModelState[] {
  const { holders, greatest } = state
  if (holders.some((holder) => holder.token === token)) return [state]
  return holders.flatMap((holder, place) =>
    holder.token === null && token > holder.above
      ? [{ ...state, holders: holders.with(place, { ...holder, token }), greatest: Math.max(greatest, token) }]
      : [],
  )
}

/** `operations` must all be on one lock. */
export function linearizeLock(operations: readonly LockOperation[], statesMax?: number): Verdict<LockAction> {
  const granted = operations.flatMap(({ action }) => grantedBy(action) ?? [])
  // Tokens only increase, so an order that skips a granted token cannot succeed. Prune it early.
  const step = (state: LockModelState, action: LockAction): readonly LockModelState[] =>
    lockModel
      .step(state, action)
      .filter(
        ({ greatest }) =>
          greatest === state.greatest ||
          !granted.some((token) => token > state.greatest && token <= greatest && token !== grantedBy(action)),
      )
  return linearize(operations, { ...lockModel, step }, statesMax)
}

function grantedBy(action: LockAction): number | null {
  return action.kind === 'acquire' && typeof action.token === 'number' ? action.token : null
}

/**
 * Describes a non-linearizable history: the end of the longest valid order, and the first operation that cannot follow.
 */
export function describeViolation({ longest, stuck }: Extract<Verdict<LockAction>, { kind: 'broken' }>): string {
  const [first] = stuck
    .filter(({ returnedAt }) => returnedAt < Infinity)
    .toSorted((a, b) => a.returnedAt - b.returnedAt)
  return [
    ...longest.slice(-8).map((operation) => `  ${formatOperation(operation)}`),
    `  and then nothing explains ${first === undefined ? 'the rest' : formatOperation(first)}`,
  ].join('\n')
}

function formatOperation({ action, calledAt, returnedAt }: LockOperation): string {
  const { kind, ...rest } = action
  const what = Object.entries(rest).map(([key, value]) => `${key} ${value === null ? 'nothing' : formatValue(value)}`)
  return `${calledAt.toFixed(1)}..${returnedAt.toFixed(1)} ${[kind, ...what].join(' ')}`
}

function formatValue(value: number | boolean | string | HoldMode): string {
  if (typeof value !== 'object') return String(value)
  return value.mode === 'permits' ? `${value.permits} of ${value.limit} permits` : value.mode
}
