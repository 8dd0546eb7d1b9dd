// Checks mutual exclusion as clients see it (S1 with S5): two clients never believe that they hold a lock in
// incompatible modes. A belief begins with the grant response. It ends when the client requests the release, or when
// the guaranteed time has passed on the client's own clock. The check uses no logs or node state.
import { assert } from '../../../../src/base/assert.ts'
import type { LockName, Token } from '../../../../src/base/ids.ts'
import { isCompatible } from '../../linearizability/lock-model.ts'
import type { HoldMode } from '../../linearizability/lock-model.ts'

export interface Belief {
  readonly client: string
  readonly lock: LockName
  readonly token: Token
  /** Changes when an exclusive holder downgrades to shared mode. */
  readonly share: HoldMode
  /** The virtual time until which the client relies on the lock. */
  until(): number
}

export class ExclusionChecks {
  readonly #now: () => number
  readonly #beliefs = new Map<LockName, Belief[]>()

  constructor(now: () => number) {
    this.#now = now
  }

  /** The grants on which clients rely now. */
  get current(): readonly Belief[] {
    return [...this.#beliefs.values()].flat().filter((belief) => belief.until() > this.#now())
  }

  begin(belief: Belief): void {
    const { lock, token, client } = belief
    const others = (this.#beliefs.get(lock) ?? []).filter((other) => other.until() > this.#now())
    this.#beliefs.set(lock, [...others, belief])
    if (belief.until() <= this.#now()) return
    const besides = others.filter((held) => held.token !== token)
    const [other] = besides
    assert(
      isCompatible(
        belief.share,
        besides.map(({ share }) => share),
      ),
      () => `S1: ${client} (token ${token}) and ${other?.client} (token ${other?.token}) both count on ${lock}`,
    )
  }

  /** Records that the client no longer relies on the lock, because it is releasing it or has learned that it ended. */
  end({ lock, token, client }: Omit<Belief, 'until' | 'share'>): void {
    const left = (this.#beliefs.get(lock) ?? []).filter((held) => held.token !== token || held.client !== client)
    this.#beliefs.set(lock, left)
  }
}
