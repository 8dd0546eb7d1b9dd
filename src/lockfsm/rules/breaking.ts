// Somebody ends what others hold. The next in line get the lock. Whoever is cut off learns it when he next renews, and
// may work on until then, so a holder can ask for a lock delay, which lets the lock rest first (rest.ts).
import type { BreakLock } from '../state/command.ts'
import { grantEnding, isRequestOver } from '../state/due.ts'
import type { HolderView, Result } from '../state/outcome.ts'
import type { Request } from '../state/state.ts'
import { holdersMentioned, holderView } from './answers.ts'
import type { Step } from './answers.ts'
import { endGrant } from './ending.ts'
import { heldBy, stale } from './grants.ts'
import { serve, settleLock } from './queue.ts'
import { firstHolders } from './sharing.ts'

/** Many may share a lock. Ending them takes a few microseconds each, so that this stays below a tenth of a second. */
const brokenMax = 10_000

/** Also ends a rest. */
export function breakLock(step: Step, { lock, token, reason }: BreakLock): Result {
  const { state } = step
  const grants = token === null ? holdersNow(step, lock) : [heldBy(step, lock, token)].filter((grant) => grant !== null)
  if (token !== null && grants.length === 0) return stale(state, lock, token)
  const holders: HolderView[] = []
  let ended = 0
  for (const grant of grants) {
    if (isRequestOver(grant, state.time)) {
      endGrant(state, grant, grantEnding(grant, state.time))
      continue
    }
    if (holders.length < holdersMentioned) holders.push(holderView(state, grant))
    endGrant(state, grant, 'broken', { reason })
    ended += 1
  }
  const [first] = grants
  if (first !== undefined) serve(step, first.lock)
  return { kind: 'lockBroken', lock, ended, holders }
}

/** The first of them, in the order of their tokens. */
function holdersNow(step: Step, name: BreakLock['lock']): readonly Request[] {
  const lock = settleLock(step, name)
  return lock === null ? [] : firstHolders(lock, brokenMax)
}
