// An operator ends the grants of others, and the next waiters get the lock. A holder learns of it when it next renews, and
// may work on until then, so it can ask for a lock delay, which starts a cooldown first (rest.ts).
//
// A lock can have more holders than an entry can remove. The others have ended all the same: a `Break` in the state marks
// them by their tokens until later entries have removed them.
import { asToken } from '../../base/ids.ts'
import type { BreakLock } from '../state/command.ts'
import { grantEnding, isRequestOver } from '../state/due.ts'
import type { Result } from '../state/outcome.ts'
import type { Break, LockState, Request } from '../state/state.ts'
import { holdersMentioned, holderView, tokenOf } from './answers.ts'
import type { Step } from './answers.ts'
import { endGrant } from './ending.ts'
import { heldBy, stale } from './grants.ts'
import { serve, settleLock } from './queue.ts'
import { firstHolders, holderFrom } from './sharing.ts'
import { spend } from './work.ts'

/** The most grants that one command ends. */
const brokenMax = 10_000

/** Also ends a rest. */
export function breakLock(step: Step, { lock, token, reason }: BreakLock): Result {
  const { state } = step
  const grants = token === null ? holdersNow(step, lock) : [heldBy(step, lock, token)].filter((grant) => grant !== null)
  const last = grants.at(-1)
  if (last === undefined && token !== null) return stale(state, lock, token)
  const live = grants.filter((grant) => !isRequestOver(grant, state.time))
  const holders = live.slice(0, holdersMentioned).map((grant) => holderView(state, grant))
  for (const grant of grants) {
    // The cost of the command covers one grant.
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

/** The first holders that no earlier break has ended, in the order of their tokens. */
function holdersNow(step: Step, name: BreakLock['lock']): readonly Request[] {
  const lock = settleLock(step, name)
  return lock === null ? [] : firstHolders(lock, brokenMax, lock.sharers?.broken?.below)
}

/** It replaces an earlier break of the same lock, whose grants have lower tokens. */
function addBreak(state: LockState, added: Break): void {
  state.breaks = [...state.breaks.filter(({ lock }) => lock !== added.lock), added]
  markBroken(state, added)
}

export function markBroken({ locks }: LockState, broken: Break): void {
  const sharers = locks.get(broken.lock)?.sharers ?? null
  if (sharers !== null) sharers.broken = broken
}

/** Removes the grants that breaks have left over. */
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
