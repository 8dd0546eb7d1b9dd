import t from 'tap'
import type { RunAction } from './run-model.ts'
import { RunRecorder } from './run-recorder.ts'

const attempt = (nth: number, token = nth): RunAction => ({ kind: 'attempt', token, number: nth })
const unanswered: RunAction = { kind: 'attempt', token: null, number: null }
const done = (token: number): RunAction => ({ kind: 'finish', token, outcome: 'done' })
const failed = (token: number): RunAction => ({ kind: 'finish', token, outcome: 'failed' })
const alreadyDone = (token: number): RunAction => ({ kind: 'refused', code: 'already_done', token })
const exhausted = (token: number): RunAction => ({ kind: 'refused', code: 'attempts_exhausted', token })
const forget: RunAction = { kind: 'forget' }

/** Whether the actions are a valid sequential history of a run that allows two attempts. */
function isLinearizable(...actions: readonly RunAction[]): boolean {
  let now = 0
  const recorder = new RunRecorder(() => now++)
  for (const action of actions) {
    const called = recorder.call({ lock: 'x', run: 'monday', maxAttempts: 2 }, action)
    if (action !== unanswered) called.answered()
  }
  return recorder.broken().length === 0
}

t.test('histories that follow the rules of job runs are linearizable', async (t) => {
  t.ok(isLinearizable(attempt(1), failed(1), attempt(2), done(2), alreadyDone(2)))
  t.ok(isLinearizable(unanswered, attempt(2), exhausted(2), done(2), alreadyDone(2)), 'lost, and done late')
  t.ok(isLinearizable(attempt(1), forget, done(1), forget, attempt(1, 5)))
})

t.test('histories that break a rule of job runs are not linearizable', async (t) => {
  t.notOk(isLinearizable(attempt(1), done(1), attempt(2)), 'run again when it is done')
  t.notOk(isLinearizable(attempt(1), failed(1), alreadyDone(1)), 'done by nobody')
  t.notOk(isLinearizable(attempt(1), attempt(2), done(1)), 'done by a former attempt')
  t.notOk(isLinearizable(attempt(1), attempt(2), done(2), alreadyDone(1)), 'ascribed to another')
  t.notOk(isLinearizable(attempt(2)), 'an attempt left out')
  t.notOk(isLinearizable(attempt(1), attempt(2), attempt(3)), 'one too many')
  t.notOk(isLinearizable(attempt(1), exhausted(1)), 'given up early')
  t.notOk(isLinearizable(attempt(1), done(1), forget, alreadyDone(1)), 'not forgotten')
})

t.test('H54 a run begins again after an eviction, and not before it', async (t) => {
  const evict: RunAction = { kind: 'evict' }
  t.ok(isLinearizable(attempt(1), done(1), evict, attempt(1, 5)))
  t.notOk(isLinearizable(attempt(1), done(1), attempt(1, 5), evict))
  t.notOk(isLinearizable(attempt(1), done(1), evict, alreadyDone(1)))
})
