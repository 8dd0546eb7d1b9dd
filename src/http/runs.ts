// Runs of jobs between HTTP and the lock table: which run a caller asks for, and how one is shown.
import type { IncomingHttpHeaders } from 'node:http'
import type { Static } from 'typebox'
import type { RunSettled, RunView } from '../lockfsm/state/outcome.ts'
import type { Once } from '../lockfsm/state/terms.ts'
import type { AcquireBody, Run } from '../api/index.ts'
import type { Backend } from '../service/backend.ts'
import { endedByFields } from './caller-words.ts'
import { limits } from '../api/limits.ts'
import { InvalidRequest } from './problem.ts'
import type { ProblemDetails } from './problem.ts'

/** Throws InvalidRequest if the fields contradict each other. */
export function onceIn({ once, maxAttempts, mode, limit }: Static<typeof AcquireBody>, backend: Backend): Once | null {
  if (once === undefined) {
    if (maxAttempts !== undefined) throw new InvalidRequest('maxAttempts', 'makes sense only with `once`')
    return null
  }
  if (limit !== undefined || (mode !== undefined && mode !== 'exclusive'))
    throw new InvalidRequest('once', 'needs the lock alone: a run has one holder at a time')
  const at = Math.max(0, Math.floor(backend.wallClock()))
  return { run: once, maxAttempts: maxAttempts ?? limits.runAttemptsDefault, attempt: 0, at }
}

export function shownRun(run: RunView, headers: IncomingHttpHeaders): Static<typeof Run> {
  const { startedAt, endedAt, endedBy, ...facts } = run
  const begun = { ...facts, startedAt: new Date(startedAt).toISOString() }
  if (endedAt === undefined || endedBy === undefined) return begun
  return { ...begun, endedAt: new Date(endedAt).toISOString(), ...endedByFields(headers, endedBy) }
}

export function settledRun({ code, requestId, run }: RunSettled, headers: IncomingHttpHeaders): ProblemDetails {
  const shown = shownRun(run, headers)
  // Callers choose these names: a line break in one must not forge a line in a log.
  const by = run.owner === null ? '' : ` by ${JSON.stringify(run.owner)}`
  const what = code === 'already_done' ? 'was done' : `was given up after attempt ${run.attempt}`
  return { code, detail: `run ${JSON.stringify(run.name)} ${what}${by} at ${shown.endedAt}`, requestId, run: shown }
}
