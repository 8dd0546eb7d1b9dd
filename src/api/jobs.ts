// Schemas for jobs and their runs.
import { runOutcomes, runStates } from '../base/enums.ts'
import { AppliedIndex, EndedBy, Identity, Label, LocksQuery, Token } from './fields.ts'
import { limits } from './limits.ts'
import { withheld } from './pauses.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

/** The fields of an acquire that ask for a run. */
export const onceFields = {
  once: Type.Optional(
    formatted('run-name', {
      description:
        'the name of a run of the job that this lock represents, such as a date; the lock is granted for the run ' +
        'until one holder completes it',
    }),
  ),
  maxAttempts: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: limits.runAttemptsMax,
      description:
        'only with `once`: the run is given up after this many failed or lost attempts; default ' +
        `${limits.runAttemptsDefault}`,
    }),
  ),
  retryMs: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: limits.waitMaxMs,
      description:
        'only with `once`: if this attempt fails or is lost, the run is not granted again for this long; the delay ' +
        'doubles with each attempt, up to 64 times its value or one day; default 0',
    }),
  ),
  confirm: Type.Optional(
    Type.Boolean({
      description:
        'only with `once`: the client calls `confirm` before it starts the work, so a grant that is lost before ' +
        'that does not count as an attempt',
    }),
  ),
  keep: Type.Optional(
    Type.Boolean({
      description:
        'only with `once`: the run is never evicted from the history; meant for runs that are requested at every start',
    }),
  ),
}

export const RunOutcome = oneOf(runOutcomes, {
  description:
    'the outcome of the run, for a lock acquired with `once`; after `failed`, the next waiter makes another attempt; ' +
    '`interrupted` is for an orderly shutdown, and uses no attempt up to ten times per run unless `maxAttempts` is 1; ' +
    'without an outcome, the run is given up until an operator retries it',
})

export const Cause = Type.String({
  ...Label,
  description: `why the attempt failed; at most ${limits.labelMax} characters`,
})

export const ConfirmBody = Type.Object({ token: Token }, closed)
export const ConfirmResponse = Type.Object({ lock: Type.String(), token: Token })

/** The fields of a grant that identify its run. */
export const attemptFields = {
  run: Type.Optional(Type.String({ description: 'with `once`: the name of the run' })),
  attempt: Type.Optional(count('with `once`: the attempt number, starting at 1')),
}

const moment = (what: string) => Type.String({ description: `${what}, in UTC (RFC 3339); informational` })

const RunFailure = Type.Object({
  attempt: count('the attempt number'),
  owner: orNull(Type.String()),
  endedAt: moment('when the grant ended'),
  endedBy: EndedBy,
  cause: orNull(Type.String({ description: 'as given by the holder, or by the operator who took the lock away' })),
  counted: Type.Boolean({ description: 'false for an interruption that used no attempt' }),
})

export const Run = Type.Object(
  {
    name: Type.String(),
    state: oneOf(runStates, {
      description: '`failed`: the last attempt failed and attempts remain; `given_up`: no attempts remain',
    }),
    attempt: count('number of the latest attempt, starting at 1; the other fields describe that attempt'),
    maxAttempts: count('the `maxAttempts` that the latest attempt requested, or `attempt` if it had no outcome'),
    owner: orNull(Type.String()),
    identity: Identity,
    token: Token,
    startedAt: moment('when the lock was granted'),
    endedAt: Type.Optional(moment('when the grant ended')),
    endedBy: Type.Optional(EndedBy),
    requestId: Type.Optional(
      Type.String({ description: "the request id of the attempt's acquire; present once the attempt has ended" }),
    ),
    failures: Type.Optional(
      Type.Array(RunFailure, { description: 'the last 20 attempts that did not complete the run, oldest first' }),
    ),
    retryInMs: Type.Optional(count('during a backoff: the time until the next attempt can start')),
    keep: Type.Optional(Type.Boolean({ description: 'true if the run is never evicted; otherwise absent' })),
    unconfirmed: Type.Optional(
      Type.Boolean({ description: 'true while the run is granted and awaits its `confirm`; otherwise absent' }),
    ),
  },
  { title: 'Run', description: 'a run of a job' },
)

const ScheduleExpression = Type.Object(
  {
    cron: formatted('label', {
      maxLength: limits.cronMax,
      description: `the cron expression; at most ${limits.cronMax} characters`,
    }),
    timeZone: formatted('label', {
      maxLength: limits.labelMax,
      description: `its time zone; at most ${limits.labelMax} characters`,
    }),
  },
  {
    ...closed,
    title: 'ScheduleExpression',
    description: 'a schedule as a scheduler announced it, stored as text',
  },
)

const Schedule = Type.Object(
  {
    dueAt: Type.String({ description: 'when a run should next begin, in UTC (RFC 3339), as its schedulers announced' }),
    overdue: Type.Boolean({ description: 'true if `dueAt` is more than a minute ago, and the job is not paused' }),
    requested: Type.Array(Type.String(), {
      description: 'the runs that operators have requested, until they are done or given up; schedulers execute them',
    }),
    expression: Type.Optional(orNull(ScheduleExpression)),
    previousExpression: Type.Optional(orNull(ScheduleExpression)),
  },
  { title: 'Schedule', description: 'the schedule of a job; null if it has none' },
)

const jobFacts = {
  job: Type.String({ description: 'the job name, which is the name of its lock' }),
  waiting: count('number of requests that wait for a run of the job'),
  schedule: Type.Optional(orNull(Schedule)),
  ...withheld,
}

const { prefix: _prefix, ...pageQuery } = LocksQuery.properties
export const JobQuery = Type.Object(pageQuery, closed)

export const JobView = Type.Object({
  ...jobFacts,
  runs: Type.Array(Run, { description: 'the run in progress, then the recorded runs, newest first' }),
  reopened: Type.Array(Type.String(), {
    description:
      'the forgotten runs that are named after a date or time; schedulers execute them again while they are due',
  }),
  cursor: orNull(Type.String({ description: 'cursor for older runs; null on the last page' })),
  appliedIndex: AppliedIndex,
})
export const JobsView = Type.Object({
  jobs: Type.Array(Type.Object({ ...jobFacts, runCount: count('number of recorded runs'), last: orNull(Run) })),
  cursor: orNull(
    Type.String({ description: 'cursor for the next page, even after a short one; null on the last page' }),
  ),
  appliedIndex: AppliedIndex,
})

export const ForgetQuery = Type.Object(
  { run: Type.Optional(formatted('run-name', { description: 'only this run; if absent, all runs and the schedule' })) },
  closed,
)
export const ForgetResponse = Type.Object({
  job: Type.String(),
  forgotten: count('number of runs deleted from the history'),
  remaining: Type.Optional(count('one call deletes up to 1,000 runs; if this is present, call again for the rest')),
})

export const ScheduleBody = Type.Object(
  {
    dueAt: orNull(
      formatted('timestamp', { description: 'when a run should next begin (RFC 3339); null deletes the schedule' }),
    ),
    expression: Type.Optional(ScheduleExpression),
  },
  closed,
)

export const RetryBody = Type.Object(
  { run: Type.Optional(formatted('run-name', { description: "the run to retry; default: the job's latest" })) },
  closed,
)
export const RunRequestResponse = Type.Object({
  job: Type.String(),
  run: Type.String(),
  scheduled: Type.Boolean({
    description: "true if the job's schedulers will execute the run; otherwise the next acquire for it does",
  }),
})
