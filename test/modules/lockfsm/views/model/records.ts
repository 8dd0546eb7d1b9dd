// The facts that the reference views are made of. Each is computed from a plain list of all requests, without the indexes,
// shortcuts and limits of the real views.
import type { WithheldBy } from '../../../../../src/base/enums.ts'
import type { LockName } from '../../../../../src/base/ids.ts'
import { hasRequestEnded } from '../../../../../src/lockfsm/state/deadlines.ts'
import type { LockOptions } from '../../../../../src/lockfsm/state/lock-options.ts'
import { isInScope } from '../../../../../src/lockfsm/state/scopes.ts'
import type { LockState, Request } from '../../../../../src/lockfsm/state/state.ts'
import { requestsIn } from '../../aimed/targets.ts'

export class Records {
  readonly state: LockState
  /** Oldest first, including those that have ended but are not removed yet. */
  readonly requests: readonly Request[]
  /** The locks that have a request, in order. */
  readonly names: readonly LockName[]

  constructor(state: LockState) {
    this.state = state
    this.requests = requestsIn(state)
    this.names = [...new Set(this.requests.flatMap(locksOf))].sort()
  }

  readonly isLive = (request: Request): boolean => !hasRequestEnded(request, this.state.time)

  /** In token order, including cooldowns. */
  grants(name: string): readonly Request[] {
    const grants = this.requests.filter(({ lock, token }) => lock.name === name && token !== null)
    return grants.sort((a, b) => Number(a.token) - Number(b.token))
  }

  holders(name: string): readonly Request[] {
    return this.grants(name).filter(this.isLive)
  }

  /** Whether the request has a grant that no response has reported, so that it will be reclaimed. */
  readonly isUnclaimed = ({ token, reclaimAt }: Request): boolean =>
    this.state.version >= 11 && token !== null && reclaimAt !== null

  shownHolders(name: string): readonly Request[] {
    return this.holders(name).filter((grant) => !this.isUnclaimed(grant))
  }

  waiters(name: LockName): readonly Request[] {
    return this.requests.filter((request) => request.token === null && locksOf(request).includes(name))
  }

  queue(name: LockName): readonly Request[] {
    return this.waiters(name).filter(({ options }) => options.others === null)
  }

  ahead(name: LockName, wait: Request): readonly Request[] {
    return this.queue(name).filter(({ sequence }) => sequence < wait.sequence)
  }

  /** Whether a request with these options could hold the lock together with its present grants. */
  fits(name: LockName, { mode, permits, limit }: LockOptions): boolean {
    const held = this.grants(name).map(({ options }) => options)
    if (held.length === 0) return true
    if (mode === 'exclusive' || held.some((each) => each.mode !== mode || each.limit !== limit)) return false
    return held.reduce((sum, each) => sum + each.permits, permits) <= limit
  }

  /** Without `wanted`, the reason concerns the first waiter, or else a request that needs as little as possible. */
  withheldBy(name: LockName, wanted?: LockOptions): WithheldBy | undefined {
    const { pauses, quarantineUntil, quarantinedScopes, jobs, time } = this.state
    if (pauses.some((pause) => isInScope(pause, name))) return 'pause'
    if (quarantineUntil !== null || quarantinedScopes.some((scope) => isInScope(scope, name))) return 'quarantine'
    const grants = this.grants(name)
    const [grant] = grants
    const options = wanted ?? this.queue(name)[0]?.options
    if (grant !== undefined && grants.every(isCooldown)) {
      const smallest = { ...grant.options, permits: Math.min(1, grant.options.permits) }
      if (!this.fits(name, options ?? smallest)) return 'cooldown'
    }
    const run = options?.once && jobs.byName.get(name)?.runsByName.get(options.once.run)
    const isInBackoff = (run?.retryAt ?? 0) > time
    return isInBackoff && (wanted !== undefined || grant === undefined) ? 'backoff' : undefined
  }
}

/** Once a multi-lock request is granted, each of its locks has a request of its own. */
export function locksOf({ lock, token, options }: Request): readonly LockName[] {
  return token === null ? [lock.name, ...(options.others ?? [])] : [lock.name]
}

export function isCooldown({ owner }: Request): boolean {
  return owner === 'the lock is resting'
}

/** When the grant ends unless it is renewed. */
export function endOf({ deadline, session }: Request): number {
  return Math.min(deadline ?? Infinity, session?.deadline ?? Infinity)
}
