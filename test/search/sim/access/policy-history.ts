// Says which policies a node may apply at a given time. It allows only the delays in docs/reference/security.md ("When a change
// takes effect").
import { Principal } from './policy.ts'
import type { Policy } from './policy.ts'

const changeMs = 1000
/** For this long, a node that is cut off or whose disk hangs accepts requests by an outdated policy. */
const lagMs = 5000

interface Period {
  readonly from: number
  until: number
}

export class PolicyHistory {
  readonly #now: () => number
  /** A policy applies from the call that sets it, until the call that replaces it has returned. */
  readonly #versions: (Period & { readonly policy: Policy })[] = []
  readonly #faults: Period[] = []

  constructor(first: Policy, now: () => number) {
    this.#now = now
    this.beginChange(first)
  }

  /** Returns the function to call when the change has returned. */
  beginChange(policy: Policy): () => void {
    const replaced = this.#versions.at(-1)
    this.#versions.push({ policy, from: this.#now(), until: Infinity })
    return () => {
      if (replaced !== undefined) replaced.until = this.#now()
    }
  }

  /** Returns the function to call when all nodes have caught up again. */
  beginFault(): () => void {
    const fault = { from: this.#now(), until: Infinity }
    this.#faults.push(fault)
    return () => void (fault.until = this.#now())
  }

  /**
   * The earliest time whose policy a node may still apply now. `isLocal` is for what a node does without a quorum, and so
   * continues to do until it rejoins.
   */
  horizon({ isLocal }: { readonly isLocal: boolean }): number {
    const now = this.#now()
    const laggingSince = this.#faults.find(({ until }) => now <= until + changeMs)?.from ?? now
    return (isLocal ? laggingSince : Math.max(laggingSince, now - lagMs)) - changeMs
  }

  hadFaultSince(time: number): boolean {
    return this.#faults.some(({ until }) => time <= until)
  }

  /** The caller under each policy that has applied since that time, before and after the expiry of its key. */
  principals(key: string | null, since: number): readonly Principal[] {
    return this.policiesSince(since).flatMap((policy) => {
      const earlier = new Principal(policy, key, since)
      const current = new Principal(policy, key, this.#now())
      return earlier.isRevoked === current.isRevoked ? [current] : [earlier, current]
    })
  }

  policiesSince(time: number): readonly Policy[] {
    return this.#versions.filter(({ until }) => until >= time).map(({ policy }) => policy)
  }
}
