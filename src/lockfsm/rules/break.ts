// Breaking a lock: an operator ends other clients' grants, and the next waiters get the lock. A holder learns of this
// only at its next renewal and may keep working until then. It can therefore request a lock delay, which puts the lock
// in cooldown first (cooldown.ts).
//
// A lock can have more holders than one entry can remove. The remaining grants still end at once: a `Break` in the
// state marks their tokens as ended until later entries remove them.
import { asToken } from '../../base/ids.ts'
import type { BreakLock } from '../state/command.ts'
import { grantEndReason, hasRequestEnded } from '../state/deadlines.ts'
import type { Result } from '../state/outcome.ts'
import type { Break } from '../state/record-types.ts'
import type { LockState, Request } from '../state/state.ts'
import { holdersReportedMax, holderView, tokenOf } from './results.ts'
import type { ApplyContext } from './work-budget.ts'
import { endGrant } from './end-request.ts'
import { findLiveGrant, staleTokenRejection } from './grants.ts'
import { serve, refreshLock } from './queue.ts'
import { firstHolders, holderFrom } from './holders.ts'
import { spend } from './work-budget.ts'

/** The most grants that one command ends. */
const brokenMax = 10_000

/** Breaking a lock that is in cooldown ends the cooldown. */
export function breakLock(step: ApplyContext, { lock, token, reason }: BreakLock): Result {
  const { state } = step
  const grants =
    token === null ? unbrokenHolders(step, lock) : [findLiveGrant(step, lock, token)].filter((grant) => grant !== null)
  const last = grants.at(-1)
  if (last === undefined && token !== null) return staleTokenRejection(state, lock, token)
  const live = grants.filter((grant) => !hasRequestEnded(grant, state.time))
  const holders = live.slice(0, holdersReportedMax).map((grant) => holderView(state, grant))
  for (const grant of grants) {
    // The command's own cost covers one grant. More are charged to the budget.
    if (grants.length > 1 && !spend(step, 1)) {
      addBreak(state, { lock, below: asToken(tokenOf(last ?? grant) + 1), reason })
      break
    }
    if (hasRequestEnded(grant, state.time)) endGrant(state, grant, grantEndReason(grant, state.time))
    else endGrant(state, grant, 'broken', { reason })
  }
  if (last !== undefined) serve(step, last.lock)
  return { kind: 'lockBroken', lock, ended: live.length, holders }
}

/** Returns the first holders that no earlier break has ended, in token order. */
function unbrokenHolders(step: ApplyContext, name: BreakLock['lock']): readonly Request[] {
  const lock = refreshLock(step, name)
  return lock === null ? [] : firstHolders(lock, brokenMax, lock.group?.broken?.below)
}

/** Records an unfinished break. It replaces any earlier break of the same lock, whose tokens it also covers. */
function addBreak(state: LockState, added: Break): void {
  state.breaks = [...state.breaks.filter(({ lock }) => lock !== added.lock), added]
  markBroken(state, added)
}

export function markBroken({ locks }: LockState, broken: Break): void {
  const group = locks.get(broken.lock)?.group ?? null
  if (group !== null) group.broken = broken
}

/** Removes broken grants that earlier entries had no budget for. */
export function continueBreaks(step: ApplyContext): void {
  const { state } = step
  for (const broken of state.breaks) {
    const lock = state.locks.get(broken.lock)
    const next = (): Request | null => {
      const grant = lock === undefined ? null : holderFrom(lock, 0)
      return grant !== null && tokenOf(grant) < broken.below ? grant : null
    }
    for (let grant = next(); grant !== null && spend(step, 1); grant = next())
      endGrant(state, grant, grantEndReason(grant, state.time))
    if (lock !== undefined) serve(step, lock)
    if (next() !== null || !spend(step, 1)) return
    state.breaks = state.breaks.slice(1)
    if (lock !== undefined && lock.group !== null) lock.group.broken = null
  }
}
