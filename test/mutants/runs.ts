// Mutants of job runs, in the lock table and in the client.
import type { Mutant } from './mutant.ts'

const unseen = 'simulated programs do not run jobs through the client library'

export const runMutants: readonly Mutant[] = [
  {
    name: 'a run that is done is granted again',
    breaks: 'H51',
    tests: ['lockfsm/rules/runs'],
    edits: [
      { file: 'src/lockfsm/state/jobs.ts', find: 'isDone || attempt >= maxAttempts', put: 'attempt >= maxAttempts' },
    ],
  },
  {
    name: 'a run has one attempt too many',
    breaks: 'H53',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: 'attempt >= maxAttempts', put: 'attempt > maxAttempts' }],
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
    edits: [{ file: 'src/lockfsm/rules/runs.ts', find: 'state.jobs.settled.set(run.lock, run.name)', put: '' }],
  },
  {
    name: 'one entry dismisses all waiters of a run',
    breaks: 'B109',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/queue.ts', find: 'step.dismissalsLeft -= 1', put: '' }],
  },
  {
    name: 'a remaining waiter gets the lock after its run is done',
    breaks: 'H51',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/rules/queue.ts', find: 'changeRequest(state, wait).deadline = state.time', put: '' }],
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
    edits: [{ file: 'src/lockfsm/rules/ownership.ts', find: ' ?? ownerOfAttempt(state, command)', put: '' }],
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
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: 'run.name === name', put: 'run.name >= name' }],
  },
  {
    name: 'no run is ever forgotten',
    breaks: 'H54',
    tests: ['lockfsm/rules/runs'],
    edits: [{ file: 'src/lockfsm/state/jobs.ts', find: 'runs.at(-runsKept)', put: 'undefined' }],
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
    unseen,
    edits: [{ file: 'src/client/locks/lock.ts', find: "{ outcome: 'failed', ...options }", put: 'options' }],
  },
  {
    name: 'aborted work completes its run',
    breaks: 'H50',
    tests: ['testing/runs'],
    unseen,
    edits: [
      { file: 'src/client/locks/with-lock.ts', find: 'lock.run !== null && lock.outcome === undefined', put: 'false' },
    ],
  },
  {
    name: 'a grant that was not used finishes its run',
    breaks: 'H50',
    tests: ['testing/runs'],
    unseen,
    edits: [{ file: 'src/client/calls/operations.ts', find: 'granted.run === null', put: 'true' }],
  },
  {
    name: 'a run is named by the time at which it starts',
    breaks: 'H52',
    tests: ['testing/schedules'],
    unseen,
    edits: [{ file: 'src/client/jobs/schedule.ts', find: 'runNameOf(planned)', put: 'runNameOf(this.#now())' }],
  },
]
