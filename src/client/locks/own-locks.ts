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
  /** The locks for which a possible self-deadlock has been reported since this client acquired them. */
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

  /** Whether to report a long wait for this lock. True once per held lock, however many calls wait for it. */
  isToReport(name: string): boolean {
    if (this.#reported.has(name) || !this.has(name)) return false
    this.#reported.add(name)
    return true
  }

  /** Whether this client holds the lock, or the process runs under `holdfast run` with that lock. */
  has(name: string, token?: number): boolean {
    const held = this.#tokens.get(name)
    if (held !== undefined && (token === undefined || held.includes(token))) return true
    const { HOLDFAST_LOCK: outer, HOLDFAST_TOKEN: ofOuter } = process.env
    return outer === name && (token === undefined || ofOuter === String(token))
  }
}

const why = 'this program holds it itself, and work that asks for the lock under which it runs waits for itself'

/**
 * Sends an acquire. If this client holds the lock itself, the error says so and a long wait is reported to `onTrouble`.
 */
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
    // State the wait with its unit, which helps a caller who passed seconds instead of milliseconds.
    const message = error.message.replace(' in time', ` within ${asked.waitMs} ms`)
    const isOwn = details.holders?.some(({ token }) => ownLocks.has(details.lock ?? lock, token)) === true
    if (message === error.message && !isOwn) throw error
    throw new HoldfastError(code, isOwn ? `${message}: ${why}` : message, { details })
  }
}
