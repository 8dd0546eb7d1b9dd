import { assert } from '../../../src/base/assert.ts'
import type { Token } from '../../../src/base/ids.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import type { AppliedEntry, Grant } from './lifetimes.ts'

type RequestName = Pick<Grant, 'session' | 'requestId'>

/**
 * Splits a multi-lock outcome into one outcome per lock, so that the other checks can treat each as an ordinary grant.
 */
export function splitByLock({ to, result }: Outcome): readonly Outcome[] {
  if (result.kind === 'releasedAll') return result.released.map((each) => ({ to, result: each }))
  const others = result.kind === 'granted' ? (result.others ?? []) : []
  return [result, ...others].map((each) => ({ to, result: each }))
}

export function isPartOf(grant: RequestName, { session, requestId }: RequestName): boolean {
  return grant.session === session && grant.requestId.split('+')[0] === requestId
}

/**
 * Checks that a multi-lock request gets all its locks in one entry, and overtakes no earlier waiter (L2). `grants` must
 * include all grants of this entry, even those without an outcome.
 */
export function checkAllOrNone({ state, index }: AppliedEntry, grants: ReadonlyMap<Token, Grant>): void {
  for (const { holder } of state.locks.values()) {
    if (holder === null || holder.token === null || holder.options.others === null) continue
    const first = grants.get(holder.token)
    if (first?.index !== index) continue
    const parts = [...grants.values()].filter((grant) => grant.index === index && isPartOf(grant, first))
    for (const name of holder.options.others) {
      assert(
        parts.some(({ lock }) => lock === name),
        () => `H56: request ${holder.id} got ${first.lock} without ${name}`,
      )
      const next = state.locks.get(name)?.queue.at(0)?.sequence ?? Infinity
      assert(next > holder.sequence, () => `L2: sequence ${holder.sequence} was served before ${next}`)
    }
  }
}
