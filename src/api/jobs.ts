// Schemas for jobs and their runs.
import { runOutcomes, runStates } from '../base/enums.ts'
import { ActualEndedBy, AppliedIndex, EndedBy, Identity, Token } from './fields.ts'
import { limits } from './limits.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

/** The fields of an acquire that ask for a run. */
export const onceFields = {
  once: Type.Optional(
    formatted('run-name', {
      description:
        'names a run of the job that this lock stands for, such as a date: the lock is granted for it until one holder has done it; from cluster version 4 on',
    }),
  ),
  maxAttempts: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: limits.runAttemptsMax,
      description: `only with \`once\`: after so many attempts that failed or were lost, the run is given up; ${limits.runAttemptsDefault} if absent`,
    }),
  ),
}

export const RunOutcome = oneOf(runOutcomes, {
  default: 'done',
  description: 'of a lock taken with `once`: after `failed` the next in line makes another attempt',
})

/** The fields of a grant that identify its run. */
export const attemptFields = {
  run: Type.Optional(Type.String({ description: 'with `once`: the name of the run' })),
  attempt: Type.Optional(count('with `once`: which attempt at the run this is, from 1')),
}

const moment = (what: string) => Type.String({ description: `${what}, in UTC (RFC 3339); for people` })

export const Run = Type.Object(
  {
    name: Type.String(),
    state: oneOf(runStates, { description: '`failed`: it has attempts left; `given_up`: it has none' }),
    attempt: count('the last attempt, from 1; the other fields are of that one'),
    maxAttempts: count('as it asked'),
    owner: orNull(Type.String()),
    identity: Identity,
    token: Token,
    startedAt: moment('when it was granted'),
    endedAt: Type.Optional(moment('when its grant ended')),
    endedBy: Type.Optional(EndedBy),
    actualEndedBy: ActualEndedBy,
    requestId: Type.Optional(Type.String({ description: 'of its acquire, once it has ended' })),
  },
  { title: 'Run', description: 'a run of a job' },
)

const jobFacts = {
  job: Type.String({ description: 'the name of its lock' }),
  waiting: count('how many requests wait for one of its runs'),
}

export const JobView = Type.Object({
  ...jobFacts,
  runs: Type.Array(Run, { description: 'the one under way, then the last 100, the newest first' }),
  appliedIndex: AppliedIndex,
})
export const JobsView = Type.Object({
  jobs: Type.Array(Type.Object({ ...jobFacts, runCount: count('how many runs are known'), last: orNull(Run) })),
  cursor: orNull(Type.String({ description: 'for the next page; null on the last' })),
  appliedIndex: AppliedIndex,
})

export const ForgetQuery = Type.Object(
  { run: Type.Optional(formatted('run-name', { description: 'only this run; without it, all' })) },
  closed,
)
export const ForgetResponse = Type.Object({ job: Type.String(), forgotten: count('how many runs') })
