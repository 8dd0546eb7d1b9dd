import { isatty } from 'node:tty'
import type { LockClient } from '../client/lock-client.ts'
import { isHoldfastError } from '../client/shared/errors.ts'
import { failureOf, isOuter, waitsForItself } from './failures.ts'
import type { Output } from './output.ts'
import { printable } from './table.ts'
import { holderState } from './waiting.ts'

/** How long to wait before explaining a wait. Most locks are free, and most acquires finish sooner than this. */
const quietMs = 2000

/**
 * Tells a user at a terminal why an acquire takes long: who holds the lock, or that no node responds. Logs and cron
 * mail get the message only for a nested `run` on the same lock. Dispose of the result when the wait ends.
 */
export function explainWait(
  client: LockClient,
  name: string,
  output: Output,
  others: readonly string[] = [],
): Disposable {
  const over = new AbortController()
  const explain = async (): Promise<void> => {
    const reasons = await Promise.all([name, ...others].map((each) => reasonOfWait(client, each, over.signal)))
    const why = reasons.find((reason) => reason !== null) ?? null
    if (why !== null && !over.signal.aborted) output.remark(why)
  }
  const timer =
    isatty(2) || [name, ...others].some((each) => process.env['HOLDFAST_LOCK'] === each)
      ? setTimeout(() => void explain(), quietMs)
      : undefined
  return {
    [Symbol.dispose]: () => {
      clearTimeout(timer)
      over.abort()
    },
  }
}

async function reasonOfWait(client: LockClient, name: string, signal: AbortSignal): Promise<string | null> {
  try {
    const [holder] = (await client.inspect(name, { signal, timeoutMs: quietMs })).holders
    if (holder === undefined) return null
    if (isOuter(name, holder.token)) return `${printable(name)}: ${waitsForItself}`
    const state = holderState(holder)
    if (holder.mode === 'resting') return `waiting: ${printable(name)} ${state}`
    return `waiting: ${printable(name)} is held by ${printable(holder.owner ?? 'somebody')} (token ${holder.token})${state === null ? '' : `: ${state}`}`
  } catch (error) {
    if (!isHoldfastError(error)) throw error
    return `still trying: ${failureOf(error).message}`
  }
}
