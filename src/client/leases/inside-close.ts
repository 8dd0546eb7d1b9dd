// A call of `close` that has the asynchronous context of running work. The work may be awaiting the call, and would then
// wait for itself. But Node.js gives the same context to code that the work does not await, such as a handler of
// `unhandledRejection`, which exits the process when the call resolves. Nothing tells the two apart, so the call waits
// for the real close for a limited time, and then reports what is still held.
import type { Timer } from '../runtime/clock.ts'
import { warn } from '../runtime/report.ts'
import { listenTo } from '../runtime/stop-signal.ts'
import type { CloseResult, Unconfirmed } from '../types/locks.ts'
import type { EndOptions, Environment } from './context.ts'
import { graceTimersOf, listOf } from './holder-wait.ts'
import type { RunningWork } from './running-work.ts'

const waitMaxMs = 15_000

export interface InsideClose extends EndOptions {
  /** The client or session, as the warning names it. */
  readonly subject: string
  /** The running work whose context the call has. */
  readonly callers: readonly RunningWork[]
  /** The real close. */
  readonly closed: Promise<CloseResult>
  /** `timeoutMs` counts from when this resolves. Default: from now. */
  readonly drained?: Promise<unknown>
  /** Lists what has not been released yet. */
  readonly listHeld: () => readonly Unconfirmed[]
}

/** Settles like the real close, unless that takes too long. */
export async function awaitFromInside(environment: Environment, call: InsideClose): Promise<CloseResult> {
  const { callers, closed, drained, signal, timeoutMs } = call
  const early = Promise.withResolvers<CloseResult>()
  let isWaiting = true
  // The warning precedes the result, because the caller may exit the process as soon as it has that.
  const returnEarly = (): void => {
    if (!isWaiting) return
    isWaiting = false
    const unconfirmed = call.listHeld()
    warnOfEarlyReturn(call.subject, unconfirmed)
    early.resolve({ unconfirmed })
  }
  // The caller's own limit spares the calling work. Once that has returned, the limit ends the real close instead.
  const onLimit = (): void => {
    if (callers.some((work) => work.isRunning)) returnEarly()
  }
  const clock = graceTimersOf(environment)
  const timers: Timer[] = [clock.setTimer(waitMaxMs, returnEarly)]
  void Promise.resolve(drained).then(() => {
    if (isWaiting && timeoutMs !== undefined && timeoutMs < waitMaxMs) timers.push(clock.setTimer(timeoutMs, onLimit))
  })
  const leave = signal === undefined ? null : listenTo(signal, onLimit)
  if (signal?.aborted === true) onLimit()
  try {
    return await Promise.race([closed, early.promise])
  } finally {
    isWaiting = false
    for (const timer of timers) timer.cancel()
    leave?.()
  }
}

function warnOfEarlyReturn(subject: string, unconfirmed: readonly Unconfirmed[]): void {
  const locks = unconfirmed.filter(({ what }) => what === 'lock')
  const held = locks.length === 0 ? '' : `, and it still holds ${listOf(locks)}`
  warn(
    `close() returns before ${subject} has closed${held}. The call came from work under a lock, or from code that ` +
      'inherited its context, so it cannot wait longer. Closing continues. ' +
      'Inside work, do not await close(). Elsewhere, await the promise `closed` before the process exits',
  )
}
