// The program of the thread that evaluates cron expressions (cron-thread.ts). It answers each question in order.
//
// A running node of 0.7.0 to 0.9.0 loads this file if it was installed before the node's first question. The thread therefore
// responds in the format of each request. A program that cannot serve these nodes must get another file name.
import { parentPort } from 'node:worker_threads'
import { asError } from '../../base/assert.ts'
import { answer } from './next-run.ts'
import type { Answer, Question } from './next-run.ts'
import { backUpEntry, restoreEntry, scheduleKeyOf } from './schedule-cache.ts'

export interface CronRequest {
  readonly question: Question
  /** The latest backup of the schedule's cache entry, which an earlier thread may have made. */
  readonly backup: string | undefined
}

export interface CronResult {
  readonly answer: Answer
  readonly backup: string | undefined
}

// This loads the time zone data and compiles the code, which must not count toward the time of the first question.
answer({ job: 'warm-up', cron: '0 0 * * *', now: 0, history: { runs: [], isPartial: false } })

let hasReportedReady = false

parentPort?.on('message', (request: CronRequest | Pick<CronRequest, 'question'> | Question) => {
  try {
    if ('backup' in request) respond(request)
    // These are the formats of 0.8.0 and 0.7.0, which would take `ready` for an answer.
    else if ('question' in request) parentPort?.postMessage({ answer: answer(request.question) })
    else parentPort?.postMessage(answer(request))
  } catch (error) {
    parentPort?.postMessage(asError(error))
  }
})

function respond({ question, backup }: CronRequest): void {
  if (!hasReportedReady) parentPort?.postMessage('ready')
  hasReportedReady = true
  const key = scheduleKeyOf(question)
  restoreEntry(key, backup)
  parentPort?.postMessage({ answer: answer(question), backup: backUpEntry(key) } satisfies CronResult)
}
