// Checks for models in which all requests are for the same run of a job. Tracks what the clients collectively know
// about the run, and asserts that no outcome contradicts it.
import { defaultRunPolicy } from '../../support/lockfsm/run-policy.ts'
import { assert } from '../../../src/base/assert.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import type { RunOptions } from '../../../src/lockfsm/state/lock-options.ts'

export const theRun: RunOptions = { run: 'monday', maxAttempts: 2, attempt: 0, at: 1, ...defaultRunPolicy }

export interface KnownRun {
  /** The token of the attempt that completed the run. */
  readonly doneBy: number | null
  /** How many attempts were released as failed. */
  readonly failures: number
}

export const neverRun: KnownRun = { doneBy: null, failures: 0 }

/** Checks the outcomes of an entry with at most one command, and returns the updated knowledge of the run. */
export function checkRun(before: KnownRun, command: Command | undefined, outcomes: readonly Outcome[]): KnownRun {
  const known = after(before, command, outcomes)
  for (const { result } of outcomes) {
    if (result.kind === 'granted') {
      const { attempt = 0, token } = result
      assert(known.doneBy === null, `token ${token} is granted for a run that is done`)
      assert(attempt > known.failures && attempt <= theRun.maxAttempts, `token ${token} is attempt ${attempt}`)
    } else if (result.kind === 'rejected' && 'run' in result) {
      const doneBy = result.code === 'already_done' ? result.run.token : null
      assert(doneBy === known.doneBy, `${result.code} is said of a run that is done by ${known.doneBy ?? 'nobody'}`)
    } else if (result.kind === 'queued' || result.kind === 'stillWaiting') {
      assert(known.doneBy === null, 'somebody waits for a run that is done')
    }
  }
  return known
}

function after(known: KnownRun, command: Command | undefined, outcomes: readonly Outcome[]): KnownRun {
  const own = outcomes.at(-1)?.result
  if (own?.kind === 'runsForgotten') return neverRun
  if (own?.kind !== 'released' || own.repeated === true) return known
  assert(known.doneBy === null, `token ${own.token} ends an attempt at a run that is done`)
  return command?.kind === 'release' ? { ...known, doneBy: own.token } : { ...known, failures: known.failures + 1 }
}
