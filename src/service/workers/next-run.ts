// Decides for a scheduler that calls `POST /v1/jobs/{job}/next`. The answer is a pure function of the question. One
// expression can take 200 ms of CPU time, so a node runs this in a thread (cron-thread.ts).
import type { Static } from 'typebox'
import { limits } from '../../api/limits.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import type { NextRun, NextRunBody } from '../../api/workers.ts'
import { isSameExpression } from '../../base/schedule-expression.ts'
import type { ScheduleExpression } from '../../base/schedule-expression.ts'
import { decodeCursor, encodeCursor } from '../../scheduling/jobs/cursor.ts'
import type { Cursor } from '../../scheduling/jobs/cursor.ts'
import { closeRun, decide, initialProgress, jobCheckMs } from '../../scheduling/jobs/decision.ts'
import type { MissedRuns } from '../../scheduling/jobs/decision.ts'
import type { History, RunInfo } from '../../scheduling/jobs/history.ts'
import { describeMissed } from '../../scheduling/jobs/missed-runs.ts'
import { jitterOf } from '../../scheduling/jobs/periods.ts'
import { announceable } from '../../scheduling/jobs/plan.ts'
import type { Plan } from '../../scheduling/jobs/plan.ts'
import { whyUnusable } from '../../scheduling/jobs/timetable.ts'
import type { Timetable } from '../../scheduling/jobs/timetable.ts'
import { describeWarning } from '../../scheduling/jobs/warnings.ts'
import { InvalidRequest, ProblemError } from '../core/rejections.ts'
import { scheduleOf } from './schedule-cache.ts'

export interface Question extends Static<typeof NextRunBody> {
  readonly job: string
  readonly now: number
  readonly history: History & { readonly runs: readonly (RunInfo & { readonly cause?: string | undefined })[] }
}

type Response = Static<typeof NextRun>

export type Answer =
  | { readonly response: Response; readonly announce: number | null | undefined }
  | { readonly problem: ProblemDetails }

/** The caller of a question. */
export interface Asker {
  readonly identity: string | null
  readonly isWaiting: () => boolean
}

export interface CronEvaluator {
  /** Rejects only because of a bug. */
  ask(question: Question, asker: Asker): Promise<Answer>
  close(): void
}

/** Answers on the caller's thread, as it must where computing takes no time. */
export const inlineEvaluator: CronEvaluator = { ask: async (question) => answer(question), close: () => {} }

export function answer(question: Question): Answer {
  try {
    return decideNext(question)
  } catch (error) {
    if (error instanceof ProblemError) return { problem: error.problem }
    throw error
  }
}

function decideNext(question: Question): Answer {
  const { job, cron, timeZone = 'UTC', now, history, catchUpMs, jitterMs = 0, startDeadlineMs = Infinity } = question
  const subject = { job, cron, timeZone }
  const schedule = scheduleOf(subject)
  const { timetable } = schedule
  const known = question.cursor === undefined ? null : decodeCursor(question.cursor, subject)
  if (typeof known === 'string') throw new InvalidRequest('cursor', known)
  // An upgrade of the nodes must not stop a job, so only a new schedule is rejected for being ambiguous.
  const ambiguity = known === null ? schedule.ambiguity : null
  if (ambiguity !== null && !isStored({ cron, timeZone }, history)) throw ambiguity
  // The first call of a scheduler can succeed long after its start, as when all hosts boot together.
  const startedAt = known?.startedAt ?? Math.max(0, now - (question.uptimeMs ?? 0))
  const fault =
    known === null ? whyUnusable(timetable, { from: Math.max(0, startedAt - (catchUpMs ?? 0)), cron }) : null
  if (fault !== null) throw new InvalidRequest('cron', fault)

  const startOf = (planned: number): number => planned + jitterOf(timetable, job, { planned, jitterMs })
  const plan: Plan = {
    timetable,
    expression: announceable({ cron, timeZone }),
    parse: parseStored,
    startOf,
    startedAt,
    catchUpMs,
    startDeadlineMs,
    namedMax: limits.missedRunsMax,
  }
  const before = known === null ? initialProgress(plan) : withRequestClosed(known, history)
  const decision = decide(plan, before, { now, history, isStopping: question.stopping === true })
  const { announce, wakeAt } = decision
  // The cluster would reject a request for a run that was given up.
  const givenUp = history.runs.find(({ name, state }) => name === decision.request?.run && state === 'given_up')
  const progress = givenUp === undefined ? decision.progress : closeRun(decision.progress, givenUp.name, givenUp.token)
  const request = givenUp === undefined ? decision.request : null
  const run = request?.run ?? null
  const missed = decision.missed.map((each) => showMissed(job, each))
  const response = {
    job,
    run,
    waitMs: Math.max(0, Math.min(limits.waitMaxMs, (request?.until ?? now) - now)),
    askInMs: givenUp === undefined ? Math.max(0, Math.min(jobCheckMs, wakeAt - now)) : 0,
    cursor: encodeCursor({ ...progress, startedAt, requested: run }, subject),
    missed: givenUp === undefined ? missed : [...missed, showGivenUp(job, givenUp)],
    warnings: [
      ...(known === null ? schedule.warnings : []),
      ...decision.warnings.map((each) => describeWarning(job, each)),
    ],
  }
  return { response, announce }
}

function isStored(given: ScheduleExpression, { schedule }: History): boolean {
  return [schedule?.expression, schedule?.previousExpression].some((stored) => isSameExpression(given, stored ?? null))
}

function parseStored(expression: ScheduleExpression): Timetable | null {
  try {
    return scheduleOf(expression).timetable
  } catch (error) {
    if (error instanceof InvalidRequest) return null
    throw error
  }
}

/** A run that was done after this scheduler requested it is not early, whatever the nodes' clocks say. */
function withRequestClosed(cursor: Cursor, { runs }: History): Cursor {
  const done = runs.find(({ name, state }) => name === cursor.requested && state === 'done')
  return done === undefined ? cursor : { ...cursor, ...closeRun(cursor, done.name) }
}

function showMissed(job: string, missed: MissedRuns): Response['missed'][number] {
  const { reason, runs: all, pause } = missed
  const isCut = all.length > limits.missedRunsMax
  const runs = isCut ? [...all.slice(0, limits.missedRunsMax - 1), ...all.slice(-1)] : [...all]
  const isAbridged = missed.isAbridged || isCut
  const message = describeMissed(job, missed)
  return { reason: reason === 'unknown' ? 'late' : reason, runs, isAbridged, message, ...(pause && { pause }) }
}

function showGivenUp(
  job: string,
  { name, cause }: RunInfo & { cause?: string | undefined },
): Response['missed'][number] {
  const why = cause === undefined ? '' : `; the last one failed with ${JSON.stringify(cause)}`
  const message = `job ${job} missed run ${name}: no attempts remain${why}`
  return { reason: 'given_up', runs: [name], isAbridged: false, message }
}
