// Breaking a lock: an operator ends other clients' grants, and the next waiters get the lock. A holder learns of this
// only at its next renewal and may keep working until then. It can therefore request a lock delay, which puts the lock
// in cooldown first (cooldown.ts).
//
// A lock can have more holders than one entry can remove. The remaining grants still end at once: a `Break` in the
// state marks their tokens as ended until later entries remove them.
import { asToken } from '../../base/ids.ts'
import type { BreakLock } from '../state/command.ts'
import { grantEnding, isRequestOver } from '../state/due.ts'
import type { Result } from '../state/outcome.ts'
import type { Break } from '../state/record-types.ts'
import type { LockState, Request } from '../state/state.ts'
import { holdersMentioned, holderView, tokenOf } from './answers.ts'
import type { Step } from './work.ts'
import { endGrant } from './ending.ts'
import { heldBy, stale } from './grants.ts'
import { serve, settleLock } from './queue.ts'
import { firstHolders, holderFrom } from './sharing.ts'
import { spend } from './work.ts'

/** The most grants that one command ends. */
const brokenMax = 10_000

/** Breaking a lock that is in cooldown ends the cooldown. */
export function breakLock(step: Step, { lock, token, reason }: BreakLock): Result {
  const { state } = step
  const grants = token === null ? holdersNow(step, lock) : [heldBy(step, lock, token)].filter((grant) => grant !== null)
  const last = grants.at(-1)
  if (last === undefined && token !== null) return stale(state, lock, token)
  const live = grants.filter((grant) => !isRequestOver(grant, state.time))
  const holders = live.slice(0, holdersMentioned).map((grant) => holderView(state, grant))
  for (const grant of grants) {
    // The command's own cost covers one grant. More are charged to the budget.
    if (grants.length > 1 && !spend(step, 1)) {
      addBreak(state, { lock, below: asToken(tokenOf(last ?? grant) + 1), reason })
      break
    }
    if (isRequestOver(grant, state.time)) endGrant(state, grant, grantEnding(grant, state.time))
    else endGrant(state, grant, 'broken', { reason })
  }
  if (last !== undefined) serve(step, last.lock)
  return { kind: 'lockBroken', lock, ended: live.length, holders }
}

/** Returns the first holders that no earlier break has ended, in token order. */
function holdersNow(step: Step, name: BreakLock['lock']): readonly Request[] {
  const lock = settleLock(step, name)
  return lock === null ? [] : firstHolders(lock, brokenMax, lock.sharers?.broken?.below)
}

/** Records an unfinished break. It replaces any earlier break of the same lock, whose tokens it also covers. */
function addBreak(state: LockState, added: Break): void {
  state.breaks = [...state.breaks.filter(({ lock }) => lock !== added.lock), added]
  markBroken(state, added)
}

export function markBroken({ locks }: LockState, broken: Break): void {
  const sharers = locks.get(broken.lock)?.sharers ?? null
  if (sharers !== null) sharers.broken = broken
}

/** Removes broken grants that earlier entries had no budget for. */
export function continueBreaks(step: Step): void {
  const { state } = step
  for (const broken of state.breaks) {
    const lock = state.locks.get(broken.lock)
    const next = (): Request | null => {
      const grant = lock === undefined ? null : holderFrom(lock, 0)
      return grant !== null && tokenOf(grant) < broken.below ? grant : null
    }
    for (let grant = next(); grant !== null && spend(step, 1); grant = next())
      endGrant(state, grant, grantEnding(grant, state.time))
    if (lock !== undefined) serve(step, lock)
    if (next() !== null || !spend(step, 1)) return
    state.breaks = state.breaks.slice(1)
    if (lock !== undefined && lock.sharers !== null) lock.sharers.broken = null
  }
}
