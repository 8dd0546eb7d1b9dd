// Exclusion as clients see it (S1 with S5): no client believes that it holds a lock beside others who cannot share it. A belief
// begins with the answer that grants the lock. It ends when the client asks for the end, or when the assured time has
// passed on the client's own clock. Logs and nodes play no part.
import { assert } from '../../../src/base/assert.ts'
import type { LockName, Token } from '../../../src/base/ids.ts'
import { fits } from '../../linearizability/lock-model.ts'
import type { Share } from '../../linearizability/lock-model.ts'

export interface Belief {
  readonly client: string
  readonly lock: LockName
  readonly token: Token
  /** Changes when an exclusive holder lets others in. */
  readonly share: Share
  /** Virtual time until which the client counts on the lock. */
  until(): number
}

export class ExclusionChecks {
  readonly #now: () => number
  readonly #beliefs = new Map<LockName, Belief[]>()

  constructor(now: () => number) {
    this.#now = now
  }

  begin(belief: Belief): void {
    const { lock, token, client } = belief
    const others = (this.#beliefs.get(lock) ?? []).filter((other) => other.until() > this.#now())
    this.#beliefs.set(lock, [...others, belief])
    if (belief.until() <= this.#now()) return
    const besides = others.filter((held) => held.token !== token)
    const [other] = besides
    assert(
      fits(
        belief.share,
        besides.map(({ share }) => share),
      ),
      () => `S1: ${client} (token ${token}) and ${other?.client} (token ${other?.token}) both count on ${lock}`,
    )
  }

  /** The client asks for the end, or learns of it: from now on it no longer counts on the lock. */
  end({ lock, token, client }: Omit<Belief, 'until' | 'share'>): void {
    const left = (this.#beliefs.get(lock) ?? []).filter((held) => held.token !== token || held.client !== client)
    this.#beliefs.set(lock, left)
  }
}
