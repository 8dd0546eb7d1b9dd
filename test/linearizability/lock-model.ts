// One lock with fencing tokens, as seen by clients that use it one after the other (S1, S2, S6). Several may hold it
// together, if all share it or there are permits for all. The outcome of a call may be unknown: a grant whose answer was
// lost has an unknown token until a read shows it.
import type { Terms } from '../../src/lockfsm/state/terms.ts'
import type { Model, Operation, Verdict } from './checker.ts'
import { linearize } from './checker.ts'

/** Beside whom somebody wants to hold the lock. */
export type Share = Pick<Terms, 'mode' | 'permits' | 'limit'>

export const exclusive: Share = { mode: 'exclusive', permits: 0, limit: 0 }
export const shared: Share = { mode: 'shared', permits: 0, limit: 0 }

export type LockAction =
  /** The token that was granted; `refused`: others held the lock when the wait ended; null: not answered. */
  | { readonly kind: 'acquire'; readonly token: number | 'refused' | null; readonly share?: Share }
  | { readonly kind: 'release'; readonly token: number; readonly said: 'released' | 'stale' | null }
  /** An exclusive holder lets others in. */
  | { readonly kind: 'downgrade'; readonly token: number; readonly said: 'shared' | 'stale' | null }
  /** A holder changes its value to that of this revision. `outdated`: it has a later one. */
  | {
      readonly kind: 'proclaim'
      readonly token: number
      readonly revision: number
      readonly said: 'done' | 'outdated' | 'stale' | null
    }
  /** The holder of this token was seen with the value of this revision. */
  | { readonly kind: 'readValue'; readonly token: number; readonly revision: number }
  /** The grant ended by itself: at its deadline, or because nobody claimed it. */
  | { readonly kind: 'end'; readonly token: number }
  /** The grant of an unanswered acquire ended in some way. */
  | { readonly kind: 'endUntold' }
  /** An acquire was refused because of its run (run-model.ts), whoever held the lock. */
  | { readonly kind: 'noRun' }
  | { readonly kind: 'check'; readonly token: number; readonly said: boolean }
  /** The token of one of the holders; null if there is none. */
  | { readonly kind: 'read'; readonly said: number | null }

export type LockOperation = Operation<LockAction>

interface Holder {
  /** Null if no client has seen it yet. */
  readonly token: number | null
  /** Its token is greater than this. Nothing is known of who holds the lock beside others. */
  readonly above: number
  readonly share: Share
  /** The holder's acquire was not answered, so its grant may end at any time. */
  readonly isLoose: boolean
  /** Of its value; absent until it proclaims one. */
  readonly revision?: number
}

interface LockModelState {
  readonly holders: readonly Holder[]
  /** The greatest token that is known to have been granted. */
  readonly greatest: number
}

export const lockModel: Model<LockModelState, LockAction> = {
  initial: { holders: [], greatest: 0 },
  step(state, action) {
    const { holders, greatest } = state
    switch (action.kind) {
      case 'acquire':
        return acquire(state, action.token, action.share ?? exclusive)
      case 'release':
        return action.said === 'stale' ? unlessHeld(state, action.token) : without(state, action.token)
      case 'downgrade':
        return action.said === 'stale' ? unlessHeld(state, action.token) : downgrade(state, action.token)
      case 'proclaim':
        return action.said === 'stale' ? unlessHeld(state, action.token) : proclaim(state, action)
      case 'readValue':
        return holders.some(({ token, revision = 0 }) => token === action.token && revision === action.revision)
          ? [state]
          : []
      case 'end':
        return without(state, action.token)
      case 'endUntold':
        return holders.flatMap((holder, place) =>
          holder.isLoose ? [{ holders: holders.toSpliced(place, 1), greatest }] : [],
        )
      case 'noRun':
        return [state]
      case 'check':
        return action.said ? seen(state, action.token) : unlessHeld(state, action.token)
      case 'read':
        if (action.said === null) return holders.length === 0 ? [state] : []
        return seen(state, action.said)
    }
  },
  // Whatever takes effect makes a new state; refusals and reads return the one that they found.
  isRead: () => true,
  keyOf: ({ holders, greatest }) =>
    [
      greatest,
      ...holders
        .map(
          ({ token, above, share, isLoose, revision }) =>
            `${token ?? `>${above}`} ${share.mode} ${share.permits} ${isLoose} ${revision}`,
        )
        .sort(),
    ].join(),
}

/**
 * A holder whose token nobody has seen matters only when somebody sees it or is refused. So there is one at a time, or
 * the search would try all sets of them.
 */
function acquire(state: LockModelState, token: number | 'refused' | null, share: Share): readonly LockModelState[] {
  const { holders, greatest } = state
  // Also who could share the lock is refused, if somebody waits for it.
  if (token === 'refused') return holders.length === 0 ? [] : [state]
  if (
    !fits(
      share,
      holders.map((holder) => holder.share),
    )
  )
    return []
  const isLoose = token === null
  if (isLoose ? holders.some((holder) => holder.token === null) : token <= greatest) return []
  const above = share.mode === 'exclusive' ? greatest : 0
  return [{ holders: [...holders, { token, above, share, isLoose }], greatest: token ?? greatest }]
}

/** Whether one can hold the lock beside others. */
export function fits({ mode, permits, limit }: Share, others: readonly Share[]): boolean {
  if (others.length === 0) return true
  if (mode === 'exclusive' || others.some((other) => other.mode !== mode)) return false
  return mode === 'shared' || others.reduce((sum, other) => sum + other.permits, permits) <= limit
}

/** The grant of this token has ended. */
function without({ holders, greatest }: LockModelState, token: number): readonly LockModelState[] {
  const left = holders.filter((holder) => holder.token !== token)
  return left.length === holders.length ? [] : [{ holders: left, greatest }]
}

function unlessHeld(state: LockModelState, token: number): readonly LockModelState[] {
  return state.holders.some((holder) => holder.token === token) ? [] : [state]
}

function downgrade({ holders, greatest }: LockModelState, token: number): readonly LockModelState[] {
  if (!holders.some((holder) => holder.token === token && holder.share.mode !== 'permits')) return []
  return [
    { holders: holders.map((holder) => (holder.token === token ? { ...holder, share: shared } : holder)), greatest },
  ]
}

function proclaim(
  state: LockModelState,
  { token, revision, said }: Extract<LockAction, { kind: 'proclaim' }>,
): readonly LockModelState[] {
  const holder = state.holders.find((each) => each.token === token)
  if (holder === undefined) return []
  if (revision < (holder.revision ?? 0)) return said === 'outdated' ? [state] : []
  if (said === 'outdated') return []
  return [{ ...state, holders: state.holders.map((each) => (each === holder ? { ...holder, revision } : each)) }]
}

/** A client has seen that `token` holds the lock. It may be that of a holder whose token nobody knew. */
function seen(state: LockModelState, token: number): readonly LockModelState[] {
  const { holders, greatest } = state
  if (holders.some((holder) => holder.token === token)) return [state]
  return holders.flatMap((holder, place) =>
    holder.token === null && token > holder.above
      ? [{ holders: holders.with(place, { ...holder, token }), greatest: Math.max(greatest, token) }]
      : [],
  )
}

/** `operations` must all be on one lock. */
export function linearizeLock(operations: readonly LockOperation[], statesMax?: number): Verdict<LockAction> {
  const granted = operations.flatMap(({ action }) => grantedBy(action) ?? [])
  // Tokens only grow, so an order that passes over a granted one is lost, however late the search would notice it.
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

/** Describes a broken history: the end of the longest order that explains a part, and what does not fit. */
export function tellBroken({ longest, stuck }: Extract<Verdict<LockAction>, { kind: 'broken' }>): string {
  const [first] = stuck
    .filter(({ returnedAt }) => returnedAt < Infinity)
    .toSorted((a, b) => a.returnedAt - b.returnedAt)
  return [
    ...longest.slice(-8).map((operation) => `  ${textOf(operation)}`),
    `  and then nothing explains ${first === undefined ? 'the rest' : textOf(first)}`,
  ].join('\n')
}

function textOf({ action, calledAt, returnedAt }: LockOperation): string {
  const { kind, ...rest } = action
  const what = Object.entries(rest).map(([key, value]) => `${key} ${value === null ? 'nothing' : wordOf(value)}`)
  return `${calledAt.toFixed(1)}..${returnedAt.toFixed(1)} ${[kind, ...what].join(' ')}`
}

function wordOf(value: number | boolean | string | Share): string {
  if (typeof value !== 'object') return String(value)
  return value.mode === 'permits' ? `${value.permits} of ${value.limit} permits` : value.mode
}
