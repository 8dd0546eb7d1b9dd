// The program of the thread that evaluates cron expressions (cron-thread.ts). It answers each question in order.
import { parentPort } from 'node:worker_threads'
import { asError } from '../../base/assert.ts'
import { answer } from './next-run.ts'
import type { Question } from './next-run.ts'

// This loads the time zone data and compiles the code, which must not count toward the time of the first question.
answer({ job: 'warm-up', cron: '0 0 * * *', now: 0, history: { runs: [], isPartial: false } })
parentPort?.postMessage('ready')

parentPort?.on('message', (question: Question) => {
  try {
    parentPort?.postMessage(answer(question))
  } catch (error) {
    parentPort?.postMessage(asError(error))
  }
})
