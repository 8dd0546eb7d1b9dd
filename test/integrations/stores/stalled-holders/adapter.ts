// What a guard or a printed recipe provides to the suite of stalled holders.
import type { Test } from 'tap'

export interface Increment {
  /** The name of the counter, and of its lock. It has only lowercase letters, digits and hyphens. */
  readonly resource: string
  readonly token: number
  readonly amount: number
  /** The holder awaits this before each of its steps, and the suite stalls it there. */
  readonly step: () => Promise<void>
}

/** `stale` means that the guard rejected the token. Any other failure rejects the promise. */
export type Outcome = 'acknowledged' | 'stale'

export interface Holder {
  /** Reads the counter, adds the amount and writes the sum. Calls do not overlap. */
  increment(increment: Increment): Promise<Outcome>
}

export type Role = 'former' | 'successor'

export interface Adapter {
  readonly name: string
  /** The stated time for which a stalled holder can block its successor. It is 0 if it never does. */
  readonly blocksForMs: number
  /** Returns a holder with its own connections, which are closed when the test ends. */
  openHolder(t: Test, role: Role): Promise<Holder>
  /** Prepares a counter at 0. Omit this if a missing counter counts as 0. */
  createCounter?(resource: string): Promise<void>
  /** Returns the stored value, after both holders have ended. */
  readCounter(resource: string): Promise<number>
  /** Returns whether one holder waits for the other inside the store. Omit this if holders never block each other. */
  isHolderWaiting?(): Promise<boolean>
}
