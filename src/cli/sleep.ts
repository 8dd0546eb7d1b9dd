import { setTimeout } from 'node:timers/promises'

/** The longest delay of a Node.js timer. A timer with a longer delay fires immediately. */
const timerMaxMs = 2 ** 31 - 1

type Timer = (ms: number, value: undefined, options: { readonly signal: AbortSignal }) => Promise<void>

/** Sleeps for `ms`, which may exceed the timer limit. Resolves early if `signal` aborts. */
export async function sleep(ms: number, signal: AbortSignal, timer: Timer = setTimeout): Promise<void> {
  for (let leftMs = ms; leftMs > 0 && !signal.aborted; leftMs -= timerMaxMs)
    await timer(Math.min(leftMs, timerMaxMs), undefined, { signal }).catch(() => {})
}
