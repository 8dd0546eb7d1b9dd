// Checks the effect of one entry on lock holders, regardless of responses: a multi-lock request gets both locks, no
// grant outlives its maximum hold time, and a lock that was not released is in cooldown for its lock delay.
import { assert } from '../../../src/base/assert.ts'
import { tokenOf } from '../../../src/lockfsm/rules/results.ts'
import { holdersIn, isCooldown } from '../../../src/lockfsm/rules/holders.ts'
import { hasBacklog } from '../../../src/lockfsm/rules/work-budget.ts'
import { hasRequestEnded } from '../../../src/lockfsm/state/deadlines.ts'
import type { LockState, Request } from '../../../src/lockfsm/state/state.ts'

const endsWithDelay: ReadonlySet<string | undefined> = new Set(['expired', 'revoked', 'broken', 'max_hold'])

export function grantsOf(state: LockState): readonly Request[] {
  return [...state.locks.values()].flatMap(holdersIn)
}

/** `before`: the grants before the entry. */
export function checkHolds(state: LockState, before: readonly Request[]): void {
  const { time, locks, endedTokens } = state
  for (const grant of grantsOf(state)) {
    const { id, since, options } = grant
    if (hasRequestEnded(grant, time) && hasBacklog(state)) continue
    assert(options.maxHoldMs === 0 || time < since + options.maxHoldMs, `${id} holds beyond its longest hold`)
    if (before.some(({ token }) => token === grant.token)) continue
    for (const other of options.others ?? [])
      assert(locks.get(other)?.holder?.id.startsWith(id) === true, `${id} is granted without ${other}`)
  }
  for (const grant of before) {
    const { lockDelayMs } = grant.options
    if (lockDelayMs === 0 || !endsWithDelay.has(endedTokens.byToken.get(tokenOf(grant))?.endedBy)) continue
    const next = locks.get(grant.lock.name)?.holder ?? null
    assert(
      next !== null && isCooldown(next) && next.deadline === time + lockDelayMs,
      `the lock does not rest after ${grant.id}`,
    )
  }
}
