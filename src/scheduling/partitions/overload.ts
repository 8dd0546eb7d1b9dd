// Keeps a shared outage from piling all partitions on the workers that are the last to notice it.
//
// When several workers fail, the cause may be a dependency that all of them use. Each member then lowers the
// `maxPartitions` that it publishes to two shares, which the plans of all releases respect. The other failing
// partitions stay where they are. A member that carries this load for a while without failing lifts its limit.
import { sharesOf } from './assignment.ts'
import type { Group, Snapshot } from './group.ts'
import type { Health } from './health.ts'
import { maxOf, takesPart } from './plan.ts'

export interface OverloadGuard {
  /** Null while there is no sign of a shared outage. */
  readonly limit: number | null
  readonly isAtLimit: boolean
  readonly isLifted: boolean
  readonly trialEndsAt: number | null
}

export const idleGuard: OverloadGuard = { limit: null, isAtLimit: false, isLifted: false, trialEndsAt: null }

interface Situation {
  readonly health: Health
  readonly now: number
}

/** The most partitions that the member takes now. */
export function currentLimit({ limit, isLifted }: OverloadGuard): number {
  return isLifted ? Infinity : (limit ?? Infinity)
}

/**
 * Lifts the limit after a trial, and restores it after the same time without need. Only the state at the end of that
 * time counts, because bad hosts take partitions back briefly whenever they try again.
 */
export function updateGuard(
  guard: OverloadGuard,
  state: Snapshot,
  { group, health, now }: Situation & { readonly group: Group },
): OverloadGuard {
  const limit = limitOf(group, state)
  if (!health.isHealthy) return { ...idleGuard, limit }
  const hasTrialEnded = now >= (guard.trialEndsAt ?? Infinity)
  return { ...guard, limit, ...(hasTrialEnded && { isLifted: guard.isAtLimit, trialEndsAt: null }) }
}

/** Starts a trial if the member's load and its limit no longer agree. */
export function noteAssigned(guard: OverloadGuard, count: number, { health, now }: Situation): OverloadGuard {
  const isAtLimit = count >= (guard.limit ?? Infinity) && health.isHealthy
  const trialEndsAt = guard.trialEndsAt ?? (isAtLimit === guard.isLifted ? null : Math.ceil(now + health.trialMs))
  return { ...guard, isAtLimit, trialEndsAt }
}

/** Twice the largest share if several peers are standbys, and otherwise null. */
function limitOf({ digest, names }: Group, { members, closedRound }: Snapshot): number | null {
  const peers = members.filter((member) => member.digest === digest && takesPart(member, closedRound))
  if (peers.filter(({ status }) => status === 'standby').length < 2) return null
  const takers = peers.map((peer) => ({ max: maxOf(peer), held: [] }))
  const limit = 2 * Math.max(...sharesOf(names.length, takers).values())
  return limit < names.length ? limit : null
}
