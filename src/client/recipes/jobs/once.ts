// Implements `once`: a job run that many processes request and only one executes.
import type { ClientContext } from '../../leases/context.ts'
import type { HeldLock } from '../../leases/lock.ts'
import { acquireLock } from '../long-wait.ts'
import { runUnderLock } from '../with-lock.ts'
import { isHoldfastError, lockLost } from '../../types/errors.ts'
import type { OnceOptions, OnceResult, RunWork } from '../../types/jobs.ts'
import { retryDefaultMs } from '../../settings/lock-options.ts'

export interface RunRequest<Result> {
  readonly method: 'once' | 'schedule'
  readonly name: string
  readonly run: string
  readonly work: RunWork<Result>
  readonly options: OnceOptions
}

/** Executes one run of a job, or waits as a standby until another client has. `waitSignal` aborts only the wait. */
export async function runOnce<Result>(
  context: ClientContext,
  { method, name, run, work, options }: RunRequest<Result>,
  waitSignal = options.signal,
): Promise<OnceResult<Result>> {
  const { waitMs = Infinity, retryMs = retryDefaultMs } = options
  let lock: HeldLock
  // Catch `already_done` only from the wait. If the work throws it, it concerns another job and must propagate.
  try {
    lock = await acquireLock(context, name, { ...options, once: run, waitMs, retryMs, signal: waitSignal })
  } catch (error) {
    if (!isHoldfastError(error) || error.code !== 'already_done' || error.details.run === undefined) throw error
    return { ran: false, run: error.details.run }
  }
  const held = lock.run ?? { name: run, attempt: 1 }
  const result = await runUnderLock(context, lock, {
    method,
    name,
    options,
    work: (given) => work({ run: held, ...given }),
  })
  if (lock.outcome === 'failed' || lock.outcome === 'interrupted')
    throw lockLost({
      what: `lock ${name}`,
      why: `the job released it with the outcome "${lock.outcome}"`,
      lock: name,
      token: lock.token,
    })
  return { ran: true, result }
}
