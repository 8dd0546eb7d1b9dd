// The pauses with which operators stop new grants, and how they are found and shown. rules/pauses.ts changes them.
import type { ClusterTime } from '../../base/ids.ts'
import { needsExactForm } from '../../base/name-scope.ts'
import { findScope, scopeText } from './scopes.ts'
import type { NameScope, ScopeIndex } from './scopes.ts'

export interface Pause extends NameScope {
  readonly reason: string | null
  /** The label that the operator chose, such as a user and a host. */
  readonly owner: string | null
  readonly identity: string | null
  /** When the scope was first paused, as Unix time in milliseconds. It is only shown, and decides nothing. */
  readonly pausedAt: number
  /** Null if the pause lasts until it is resumed. */
  readonly until: ClusterTime | null
}

/** A pause as reported to clients. */
export interface PauseView extends Pick<Pause, 'reason' | 'owner' | 'identity' | 'pausedAt'> {
  readonly scope: string
  /** Only for one lock whose name looks like a prefix. */
  readonly lock?: string
  readonly endsInMs: number | null
}

/** Every checkpoint stores all pauses. A change of this limit needs a new cluster version. */
export const pausesMax = 256

/** The part of the lock table that these functions read. */
interface Pauses {
  readonly time: ClusterTime
  readonly pauseIndex: ScopeIndex<Pause>
}

/** Returns the pause of this lock, or null. If several pauses cover it, this is the one that ends last. */
export function pauseOf({ pauseIndex }: Pauses, lock: string): Pause | null {
  return findScope(pauseIndex, lock)
}

export function pauseView({ time }: Pauses, pause: Pause): PauseView {
  const { reason, owner, identity, pausedAt, until } = pause
  return {
    scope: scopeText(pause),
    ...(needsExactForm(pause) && { lock: pause.name }),
    reason,
    owner,
    identity,
    pausedAt,
    endsInMs: until === null ? null : Math.max(0, until - time),
  }
}

/** The field with which results and views name the pause of a lock, or null if the lock is not paused. */
export function pauseField(state: Pauses, lock: string): { readonly pause: PauseView } | null {
  const pause = pauseOf(state, lock)
  return pause === null ? null : { pause: pauseView(state, pause) }
}
