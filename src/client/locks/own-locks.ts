// The locks that this program holds itself. Locks are not re-entrant: work that asks for the lock under which it runs
// waits for itself, and nobody but the client can tell it so. The client cannot know whether it was the same work that
// asked, so it says what it knows and never refuses.
import { TransientMap } from '../../base/transient.ts'
import { HoldfastError, isHoldfastError } from '../shared/errors.ts'
import type { AcquireAsked, LockGrant } from '../calls/acquisition.ts'
import type { Terms } from '../calls/operations.ts'
import type { ClientContext } from './client-context.ts'

interface Named {
  readonly name: string
  readonly token: number
}

export class OwnLocks {
  readonly #tokens = new TransientMap<string, readonly number[]>()
  /** Locks for which a long wait was reported since this program has them. */
  readonly #reported = new Set<string>()

  add({ name, token }: Named): void {
    const others = this.#tokens.get(name)
    this.#tokens.set(name, others === undefined ? [token] : [...others, token])
  }

  remove({ name, token }: Named): void {
    const left = this.#tokens.get(name)?.filter((other) => other !== token) ?? []
    if (left.length > 0) this.#tokens.set(name, left)
    else {
      this.#tokens.delete(name)
      this.#reported.delete(name)
    }
  }

  /** True once for each lock that this program has, however many calls wait for it. */
  isToReport(name: string): boolean {
    if (this.#reported.has(name) || !this.has(name)) return false
    this.#reported.add(name)
    return true
  }

  /** Also true under `holdfast run`, which tells its command what it holds. */
  has(name: string, token?: number): boolean {
    const held = this.#tokens.get(name)
    if (held !== undefined && (token === undefined || held.includes(token))) return true
    const { HOLDFAST_LOCK: outer, HOLDFAST_TOKEN: ofOuter } = process.env
    return outer === name && (token === undefined || ofOuter === String(token))
  }
}

const why = 'this program holds it itself, and work that asks for the lock under which it runs waits for itself'

/** Asks for a lock. If this program has it, the error says so, and `onTrouble` hears of it when the wait gets long. */
export async function askFor(
  { operations, ownLocks, options }: ClientContext,
  asked: Omit<AcquireAsked, 'timeoutMs' | 'waits'> & Terms,
): Promise<LockGrant> {
  const { lock } = asked
  const waits = (): void => {
    const own = [lock, ...(asked.others ?? [])].find((name) => ownLocks.isToReport(name))
    if (own !== undefined)
      options.onTrouble({ kind: 'waits_for_itself', message: `still waiting for lock ${own}: ${why}`, lock: own })
  }
  try {
    return await operations.acquire({ waits, ...asked })
  } catch (error) {
    if (!isHoldfastError(error) || (error.code !== 'lock_held' && error.code !== 'wait_timeout')) throw error
    const { code, details } = error
    // Whoever meant seconds sees it here.
    const message = error.message.replace(' in time', ` within ${asked.waitMs} ms`)
    const isOwn = details.holders?.some(({ token }) => ownLocks.has(details.lock ?? lock, token)) === true
    if (message === error.message && !isOwn) throw error
    throw new HoldfastError(code, isOwn ? `${message}: ${why}` : message, { details })
  }
}
