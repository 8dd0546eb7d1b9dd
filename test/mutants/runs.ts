// Mutants of job runs, in the lock table and in the client.
import type { Mutant } from './mutant.ts'

export const runMutants: readonly Mutant[] = [
  {
    name: 'a run that is done is granted again',
    breaks: 'H51',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: 'run.isDone || attemptsUsed(run)', put: 'attemptsUsed(run)' }],
  },
  {
    name: 'a run has one attempt too many',
    breaks: 'H53',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: '>= run.maxAttempts', put: '> run.maxAttempts' }],
  },
  {
    name: 'a run whose holder was lost counts as done',
    breaks: 'H50',
    tests: ['lockfsm/rules/runs'],
    edits: [
      { file: 'src/lockfsm/rules/runs.ts', find: "ending.outcome === 'done'", put: "ending.outcome !== 'failed'" },
    ],
  },
  {
    name: 'a run that has failed counts as done',
    breaks: 'H53',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: "ending.outcome === 'done'", put: 'ending.outcome !== null' }],
  },
  {
    name: 'the waiters of a run are not notified that it is done',
    breaks: 'H51',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/old-versions.ts', find: 'state.jobs.settled.set(run.lock, run.name)', put: '' }],
  },
  {
    name: 'one entry dismisses all waiters of a run',
    breaks: 'B109',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/old-versions.ts', find: 'step.dismissalsLeft -= 1', put: '' }],
  },
  {
    name: 'a remaining waiter gets the lock after its run is done',
    breaks: 'H51',
    tests: ['lockfsm/rules/runs'],
    edits: [
      { file: 'src/lockfsm/rules/old-versions.ts', find: 'changeRequest(state, wait).deadline = state.time', put: '' },
    ],
  },
  {
    name: 'a run is completed late while its next attempt is in progress',
    breaks: 'H50',
    tests: ['lockfsm/rules/runs'],
    edits: [
      {
        file: 'src/lockfsm/rules/runs.ts',
        find: 'firstHolder(state, lock)?.options.once?.run === run.name',
        put: 'false',
      },
    ],
  },
  {
    name: 'a run is completed late by a holder that reported it as failed',
    breaks: 'H50',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: " && run.endedBy !== 'released'", put: '' }],
  },
  {
    name: 'a run is completed late by another identity',
    breaks: 'an owner',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/commands.ts', find: ' ?? ownerOfRunAttempt(state, command)', put: '' }],
  },
  {
    name: 'an undelivered grant uses up an attempt of its run',
    breaks: 'H53',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'grant.claimed || hasGrantedAttempts(grant)', put: 'true' }],
  },
  {
    name: 'a run with a later name supersedes earlier ones',
    breaks: 'H52',
    tests: ['lockfsm/rules/runs'],
    edits: [
      {
        file: 'src/lockfsm/state/jobs.ts',
        find: 'runsByName.get(name) ?? null',
        put: 'runsByName.get([...jobs.byName.get(lock).runsByName.keys()].find((each) => each >= name)) ?? null',
      },
    ],
  },
  {
    name: 'no run is ever forgotten',
    breaks: 'H54',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/old-versions.ts', find: 'oldest !== null', put: 'false' }],
  },
  {
    name: 'a run can exceed the limit on jobs by one',
    breaks: 'H54',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'byName.size >= jobsMax', put: 'byName.size > jobsMax' }],
  },
  {
    name: 'a run that is forgotten stays on disk',
    breaks: 'S7',
    tests: ['lockfsm/checkpoint/checkpoint'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: 'changes.forgottenRuns.push(run)', put: '' }],
  },
  {
    name: 'a closing client reports its run as done',
    breaks: 'H50',
    tests: ['testing/runs'],
    edits: [{ file: 'src/client/locks/lock.ts', find: '...reportOf(null, stopRequestOf(reason)), ', put: '' }],
  },
  {
    name: 'aborted work completes its run',
    breaks: 'H50',
    tests: ['testing/runs'],
    edits: [
      { file: 'src/client/locks/with-lock.ts', find: 'lock.run !== null && lock.outcome === undefined', put: 'false' },
    ],
  },
  {
    name: 'a grant that was not used finishes its run',
    breaks: 'H50',
    tests: ['testing/runs'],
    edits: [{ file: 'src/client/calls/operations.ts', find: 'granted.run === null', put: 'true' }],
  },
  {
    name: 'a run is named by the time at which it starts',
    breaks: 'H52',
    tests: ['testing/schedules'],
    edits: [
      {
        file: 'src/client/jobs/decision.ts',
        find: 'start: plan.startOf(planned), run }',
        put: 'start: plan.startOf(planned), run: runNameOf(now) }',
      },
    ],
  },
  {
    name: 'a failed run is retried without a backoff',
    breaks: 'H53',
    tests: ['lockfsm/rules/run-history'],
    edits: [
      {
        file: 'src/lockfsm/rules/runs.ts',
        find: 'attempt < maxAttempts ? backoffEnd(state, once) : null',
        put: 'null',
      },
    ],
  },
  {
    name: 'the backoff of a run does not double',
    breaks: 'H53',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: '2 ** Math.min(attempt - 1, backoffDoublingsMax)', put: '1' }],
  },
  {
    name: 'each backoff that ends searches those that ended before it',
    breaks: 'H74',
    tests: ['lockfsm/bounded-work'],
    edits: [
      {
        file: 'src/lockfsm/rules/backlog.ts',
        find: 'names.add(run.lock)',
        put: 'if (![...names].some((name) => name === run.lock)) names.add(run.lock)',
      },
    ],
  },
  {
    name: 'an unconfirmed grant uses up an attempt of its run',
    breaks: 'H53',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'grant.options.once?.mustConfirm === true', put: 'false' }],
  },
  {
    name: 'an interruption uses up an attempt of its run',
    breaks: 'H53',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: "outcome !== 'interrupted' ||", put: 'true ||' }],
  },
  {
    name: 'an at-most-once run is repeated after an interruption',
    breaks: 'H53',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'maxAttempts === 1 ||', put: '' }],
  },
  {
    name: 'a run can be interrupted without limit',
    breaks: 'H53',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'interruptions >= interruptionsMax', put: 'false' }],
  },
  {
    name: 'the run history is never evicted',
    breaks: 'H54',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/apply.ts', find: 'evictRuns(state);', put: '' }],
  },
  {
    name: 'a run with keep is evicted',
    breaks: 'H54',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: 'run.keep || job.requests', put: 'job.requests' }],
  },
  {
    name: 'a run is evicted while it has a standby',
    breaks: 'H54',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: 'run.keep || job.requests.has(run.name)', put: 'run.keep' }],
  },
  {
    name: 'the newest dated run of a job is evicted first',
    breaks: 'H54',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: "'newestDated' : 'dated'", put: "'dated' : 'dated'" }],
  },
  {
    name: 'an earlier run that executes again becomes the newest of its job',
    breaks: 'H54',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/state/run-record.ts', find: 'firstToken ?? token', put: 'token' }],
  },
  {
    name: 'the identity with the smallest share of the history loses its runs',
    breaks: 'H54',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/state/state.ts', find: 'a.bytes > b.bytes', put: 'a.bytes < b.bytes' }],
  },
  {
    name: 'runs with keep can fill the memory',
    breaks: 'H54',
    tests: ['lockfsm/rules/run-history'],
    edits: [{ file: 'src/lockfsm/rules/run-history.ts', find: 'state.jobs.keptBytes >= max', put: 'false' }],
  },
  {
    name: 'a starting scheduler ignores an unfinished run',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [
      {
        file: 'src/client/jobs/decision.ts',
        find: '!givenUp.includes(record.token)',
        put: 'open.includes(period.run)',
      },
    ],
  },
  {
    name: 'a missed run is not reported',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [{ file: 'src/client/jobs/decision.ts', find: 'result.late.push(name)', put: '' }],
  },
  {
    name: 'a starting scheduler ignores the runs that the cluster expected',
    breaks: 'H51',
    tests: ['client/jobs/decision'],
    edits: [{ file: 'src/client/jobs/decision.ts', find: '...expected.runs, ', put: '' }],
  },
  {
    name: 'a scheduler waits for work that has lost its lock',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [{ file: 'src/client/jobs/schedule.ts', find: 'reject(reason)', put: '' }],
  },
  {
    name: 'a stopping scheduler abandons work that is cleaning up after the loss of its lock',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [{ file: 'src/client/jobs/schedule.ts', find: 'delayMs <= 0', put: 'true' }],
  },
  {
    name: 'a changed schedule repeats a run that is done',
    breaks: 'H52',
    tests: ['testing/schedules'],
    edits: [
      {
        file: 'src/client/jobs/decision.ts',
        find: 'runTimeFor(plan.timetable, planned, runs)',
        put: 'planned',
      },
    ],
  },
  {
    name: 'a period that an earlier schedule completed is announced as due',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [{ file: 'src/client/jobs/decision.ts', find: 'runFor(plan, next, runs) === runNameOf(next)', put: 'true' }],
  },
  {
    name: 'the run of an earlier schedule does not meet the announced time',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [
      { file: 'src/client/jobs/decision.ts', find: 'Date.parse(name) >= earliest', put: 'Date.parse(name) >= planned' },
    ],
  },
  {
    name: 'an extra run hides the scheduled run that it overtook',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [{ file: 'src/client/jobs/decision.ts', find: '{ ...history, runs, reopened }', put: 'history' }],
  },
  {
    name: 'scheduled runs overtake a requested one',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [
      { file: 'src/client/jobs/decision.ts', find: '[...requested, period.run]', put: '[period.run, ...requested]' },
    ],
  },
  {
    name: 'a retired schedule keeps running',
    breaks: 'H51',
    tests: ['testing/schedules'],
    edits: [{ file: 'src/client/jobs/schedule.ts', find: 'schedule.name === name', put: 'false' }],
  },
  {
    name: 'a retried run becomes the latest',
    breaks: 'H51',
    tests: ['lockfsm/rules/schedules'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'isBegunBefore(last, run)', put: 'false' }],
  },
  {
    name: 'a shutdown uses the attempt that an operator added',
    breaks: 'H51',
    tests: ['lockfsm/rules/schedules'],
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'Math.max(maxAttempts, attempt)', put: 'maxAttempts' }],
  },
  {
    name: 'a paused job is overdue',
    breaks: 'H51',
    tests: ['testing/paused-jobs'],
    edits: [{ file: 'src/lockfsm/views/jobs.ts', find: 'schedule !== null && !isPaused', put: 'schedule !== null' }],
  },
  {
    name: 'a paused job is failing',
    breaks: 'H51',
    tests: ['testing/paused-jobs'],
    edits: [{ file: 'src/lockfsm/views/jobs.ts', find: 'false && !isPaused', put: 'false' }],
  },
  {
    name: 'a run that a pause skipped makes the job overdue',
    breaks: 'H51',
    tests: ['testing/paused-jobs'],
    edits: [{ file: 'src/client/jobs/decision.ts', find: 'history.pause === undefined ?', put: 'true ?' }],
  },
  {
    name: 'a deployment during a pause loses the waiting run',
    breaks: 'H51',
    tests: ['testing/paused-jobs'],
    edits: [{ file: 'src/client/jobs/decision.ts', find: 'isWithheld && ', put: 'false && ' }],
  },
  {
    name: 'the runs that a pause skipped are not reported',
    breaks: 'H51',
    tests: ['testing/paused-jobs'],
    edits: [{ file: 'src/client/jobs/decision.ts', find: 'runs: skipped, pause', put: 'runs: [], pause' }],
  },
  {
    name: 'the runs of cron pile up during a pause',
    breaks: 'H51',
    tests: ['cli/jobs'],
    edits: [{ file: 'src/cli/commands/run.ts', find: 'isSkipped ? 0 : flags.wait', put: 'flags.wait' }],
  },
  {
    name: 'a stopped command completes its run',
    breaks: 'H50',
    tests: ['cli/jobs'],
    edits: [{ file: 'src/cli/supervise/under-lock.ts', find: 'stops.push(signal)', put: '' }],
  },
]
