// One run of a job: this client does it, or stands by until another has.
import type { ClientContext } from '../locks/client-context.ts'
import type { HeldLock } from '../locks/lock.ts'
import { checkWithLock } from '../locks/arguments.ts'
import { takeLock } from '../locks/own-session.ts'
import { workUnder } from '../locks/with-lock.ts'
import { lockLost } from '../shared/endings.ts'
import { isHoldfastError } from '../shared/errors.ts'
import { mustBe } from '../shared/invalid.ts'
import { checkOptions } from '../shared/options.ts'
import { checkRunName } from '../shared/runs.ts'
import type { OnceOptions, Ran, RunWork } from '../shared/job-types.ts'

export interface AskedRun<Result> {
  readonly name: string
  readonly run: string
  readonly work: RunWork<Result>
  readonly options: OnceOptions
}

/** Throws `invalid_option`. */
export function checkOnce({ name, run, work, options }: Omit<AskedRun<unknown>, 'work'> & { work: unknown }): void {
  checkRunName(run)
  if (typeof work !== 'function') throw mustBe('work', 'a function', work)
  checkOptions(options)
  checkWithLock(name, { ...options, once: run })
}

/** `waitSignal` ends only the wait, not the work. */
export async function runOnce<Result>(
  context: ClientContext,
  { name, run, work, options }: AskedRun<Result>,
  waitSignal = options.signal,
): Promise<Ran<Result>> {
  const { waitMs = Infinity } = options
  let lock: HeldLock
  // Only around the wait: the work may meet `already_done` of another job, which is its own error.
  try {
    lock = await takeLock(context, name, { ...options, once: run, waitMs, signal: waitSignal })
  } catch (error) {
    if (!isHoldfastError(error) || error.code !== 'already_done' || error.details.run === undefined) throw error
    return { ran: false, run: error.details.run }
  }
  const held = lock.run ?? { name: run, attempt: 1 }
  const result = await workUnder(context, lock, { name, options, work: (given) => work({ run: held, ...given }) })
  if (lock.outcome === 'failed')
    throw lockLost({ what: `lock ${name}`, why: 'its work released it as failed', lock: name, token: lock.token })
  return { ran: true, result }
}
